// TypeORM: generates a migration from entities, runs it, uses repositories, and reverts it.
import assert from "node:assert/strict";
import { DataSource, EntitySchema, ILike } from "typeorm";

const Author = new EntitySchema({
  name: "author",
  columns: {
    id: { type: "uuid", primary: true, generated: "uuid" },
    name: { type: "varchar", length: 50, unique: true },
    created: { type: "timestamptz", createDate: true },
  },
  relations: { books: { type: "one-to-many", target: "book", inverseSide: "author", cascade: true } },
});
const Book = new EntitySchema({
  name: "book",
  columns: {
    id: { type: "int", primary: true, generated: true },
    title: { type: "text", comment: "as printed" },
    state: { type: "enum", enum: ["draft", "sold"], default: "draft" },
    tags: { type: "text", array: true, default: [] },
    details: { type: "jsonb", nullable: true },
    version: { type: "int", version: true },
  },
  relations: { author: { type: "many-to-one", target: "author", onDelete: "CASCADE" } },
  indices: [{ columns: ["title"] }],
  checks: [{ expression: "title <> ''" }],
});

/** @typedef {{query: string, parameters?: unknown[]}} Query */
/** @type {{upQueries: Query[], downQueries: Query[]}} */
let generated;
class Shop1700000000000 {
  /** @param {any} runner */
  async up(runner) {
    for (const { query, parameters } of generated.upQueries) await runner.query(query, parameters);
  }
  /** @param {any} runner */
  async down(runner) {
    for (const { query, parameters } of [...generated.downQueries].reverse()) await runner.query(query, parameters);
  }
}
const db = new DataSource({ type: "postgres", url: process.env.DATABASE_URL, entities: [Author, Book], migrations: [Shop1700000000000] });
await db.initialize();
/** Compares the entities with the catalogs, as `typeorm migration:generate` does. */
const difference = () => db.driver.createSchemaBuilder().log();
generated = await difference();
assert.equal((await db.runMigrations()).length, 1);
assert.deepEqual((await difference()).upQueries, []);

const [authors, books] = [db.getRepository(Author), db.getRepository(Book)];
const ann = await authors.save({ name: "Ann", books: [{ title: "Emma", details: { pages: 474 } }, { title: "Ulysses" }] });
await books.update({ title: ILike("em%") }, { state: "sold", tags: ["novel"] });
const [[found], count] = await authors.findAndCount({ relations: { books: true }, order: { books: { title: "ASC" } }, take: 5 });
assert.equal(count, 1);
assert.deepEqual(found.books.map((/** @type {any} */ book) => [book.title, book.state, book.tags, book.version]), [
  ["Emma", "sold", ["novel"], 2],
  ["Ulysses", "draft", [], 1],
]);
await authors.delete(ann.id);
assert.equal(await books.count(), 0);

await db.undoLastMigration();
assert.equal((await difference()).upQueries.length, generated.upQueries.length);
await db.destroy();
console.log("checked");
