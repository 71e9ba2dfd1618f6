// Sequelize: models on the tables of sequelize_migration.cjs.
import assert from "node:assert/strict";
import { DataTypes, Op, Sequelize } from "sequelize";

const db = new Sequelize(process.env.DATABASE_URL, { logging: false, define: { timestamps: false } });
const Author = db.define("author", { name: { type: DataTypes.STRING, unique: true } });
const Book = db.define("book", {
  title: DataTypes.TEXT,
  tags: DataTypes.ARRAY(DataTypes.TEXT),
  details: DataTypes.JSONB,
  state: DataTypes.ENUM("draft", "sold"),
});
Author.hasMany(Book);

const schema = db.getQueryInterface();
assert.deepEqual((await schema.describeTable("books")).state.special, ["draft", "sold"]);
assert.deepEqual((await schema.showIndex("books")).map((/** @type {any} */ index) => index.name), ["books_author_id_title", "books_pkey"]);

// findOrCreate inserts through a temporary PL/pgSQL function that catches unique_violation.
const [ann, created] = await Author.findOrCreate({ where: { name: "Ann" } });
assert.equal(created, true);
await assert.rejects(Author.create({ name: "Ann" }), { name: "SequelizeUniqueConstraintError", fields: { name: "Ann" } });
await Book.bulkCreate([
  { authorId: ann.id, title: "Emma", tags: ["novel", "short"], details: { pages: 474 } },
  { authorId: ann.id, title: "Ulysses", tags: ["novel"], details: { pages: 730 } },
]);
assert.deepEqual(await Book.update({ state: "sold" }, { where: { tags: { [Op.contains]: ["short"] } } }), [1]);
const [found] = await Author.findAll({ include: { model: Book, where: { details: { pages: { [Op.lt]: 500 } } } }, limit: 5 });
assert.deepEqual(found.books.map((/** @type {any} */ book) => [book.title, book.state]), [["Emma", "sold"]]);
await db.sync({ alter: true });
assert.equal(await Book.count(), 2);
await Book.destroy({ where: { title: "Emma" } });
assert.equal(await Book.count(), 1);
await db.close();
console.log("checked");
