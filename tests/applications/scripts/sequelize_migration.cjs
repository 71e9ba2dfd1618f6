// Sequelize: the migration that sequelize-cli runs before sequelize_shop.mjs, and reverts after it.
module.exports = {
  /** @param {any} schema @param {any} types */
  async up(schema, types) {
    const id = { type: types.INTEGER, primaryKey: true, autoIncrement: true };
    await schema.createTable("authors", { id, name: { type: types.STRING, allowNull: false, unique: true } });
    await schema.createTable("books", {
      id,
      authorId: { type: types.INTEGER, references: { model: "authors", key: "id" }, onDelete: "CASCADE" },
      name: types.STRING(20),
      tags: types.ARRAY(types.TEXT),
      details: types.JSONB,
    });
    await schema.addColumn("books", "state", { type: types.ENUM("draft", "sold"), defaultValue: "draft" });
    await schema.renameColumn("books", "name", "title");
    await schema.changeColumn("books", "title", { type: types.TEXT, allowNull: false });
    await schema.addIndex("books", ["authorId", "title"]);
  },
  /** @param {any} schema */
  async down(schema) {
    await schema.dropTable("books");
    await schema.dropTable("authors");
    await schema.dropAllEnums();
  },
};
