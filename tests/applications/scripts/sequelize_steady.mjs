// Sequelize: sells books in the tables of sequelize_migration.cjs until the file `stop` exists. It prints the id of each.
import { existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { DataTypes, Sequelize } from "sequelize";

const db = new Sequelize(process.env.DATABASE_URL, { logging: false, define: { timestamps: false } });
const Author = db.define("author", { name: { type: DataTypes.STRING, unique: true } });
const Book = db.define("book", { title: DataTypes.TEXT, details: DataTypes.JSONB, state: DataTypes.ENUM("draft", "sold") });
Author.hasMany(Book);

for (let turn = 0; !existsSync("stop"); turn++) {
  const [author] = await Author.findOrCreate({ where: { name: `author ${turn % 7}` } });
  const book = await db.transaction(async (/** @type {any} */ transaction) => {
    const guest = await Author.create({ name: "guest" }, { transaction });
    const drafts = ["kept", "dropped"].map((title) => ({ authorId: guest.id, title, details: { turn } }));
    const [kept] = await Book.bulkCreate(drafts, { transaction });
    await kept.update({ authorId: author.id, state: "sold" }, { transaction });
    await guest.destroy({ transaction });
    return kept;
  });
  console.log("wrote", book.id);
  await setTimeout(100);
}
await db.close();
