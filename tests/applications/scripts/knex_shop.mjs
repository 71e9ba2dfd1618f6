// Knex: two migrations up, queries of the builder, and the migrations down again.
import assert from "node:assert/strict";
import knex from "knex";

/** @type {Record<string, Record<"up" | "down", (db: any) => Promise<unknown>>>} */
const migrations = {
  create: {
    up: (db) =>
      db.schema
        .createTable("authors", (/** @type {any} */ table) => {
          table.increments();
          table.string("name").notNullable().unique();
          table.timestamps(true, true);
        })
        .createTable("books", (/** @type {any} */ table) => {
          table.uuid("id").primary().defaultTo(db.fn.uuid());
          table.integer("author_id").references("authors.id").onDelete("CASCADE").index();
          table.string("title", 20).comment("as printed");
          table.enu("state", ["draft", "sold"], { useNative: true, enumName: "book_state" }).defaultTo("draft");
          table.jsonb("details");
        }),
    down: (db) => db.schema.dropTable("books").dropTable("authors").raw("DROP TYPE book_state"),
  },
  widen: {
    up: (db) => db.schema.alterTable("books", (/** @type {any} */ table) => table.text("title").notNullable().alter()),
    down: (db) => db.schema.alterTable("books", (/** @type {any} */ table) => table.string("title", 20).alter()),
  },
};
const migrationSource = {
  getMigrations: async () => Object.keys(migrations),
  getMigrationName: (/** @type {string} */ name) => name,
  getMigration: async (/** @type {string} */ name) => migrations[name],
};
const db = knex({ client: "pg", connection: process.env.DATABASE_URL, migrations: { migrationSource } });
assert.deepEqual(await db.migrate.latest(), [1, ["create", "widen"]]);
assert.deepEqual(await db("books").columnInfo("title"), { type: "text", maxLength: null, nullable: false, defaultValue: null });

const [ann] = await db("authors").insert({ name: "Ann" }, "id");
assert.deepEqual(await db("authors").insert({ name: "Ann" }, "id").onConflict("name").merge(), [ann]);
await db.transaction(async (/** @type {any} */ transaction) => {
  await transaction("books").insert([
    { author_id: ann.id, title: "Emma", details: { pages: 474 } },
    { author_id: ann.id, title: "Ulysses", details: { pages: 730 } },
  ]);
  await assert.rejects(transaction.transaction((/** @type {any} */ inner) => inner("authors").insert({ name: "Ann" })), { code: "23505" });
});
assert.equal(await db("books").whereJsonSupersetOf("details", { pages: 474 }).update({ state: "sold" }), 1);
assert.deepEqual(await db("books").join("authors", "authors.id", "author_id").select("name", "title", "state").orderBy("title"), [
  { name: "Ann", title: "Emma", state: "sold" },
  { name: "Ann", title: "Ulysses", state: "draft" },
]);
assert.deepEqual(await db("books").whereJsonPath("details", "$.pages", ">", 500).pluck("title"), ["Ulysses"]);
await db("authors").where(ann).delete();
assert.deepEqual(await db("books").count(), [{ count: "0" }]);

await db.migrate.rollback();
assert.equal(await db.schema.hasTable("books"), false);
await db.destroy();
console.log("checked");
