// Drizzle: queries on the tables of drizzle_schema.mjs.
import assert from "node:assert/strict";
import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import * as schema from "./drizzle_schema.mjs";

const { authors, books } = schema;
const db = drizzle(process.env.DATABASE_URL, { schema });
await db.transaction(async (/** @type {any} */ transaction) => {
  const [ann] = await transaction.insert(authors).values({ name: "Ann" }).returning();
  await transaction.insert(books).values([
    { author: ann.id, title: "Emma", details: { pages: 474 } },
    { author: ann.id, title: "Ulysses" },
  ]);
});
await db.insert(authors).values({ name: "Ann" }).onConflictDoUpdate({ target: authors.name, set: { name: "Anne" } });
await db.update(books).set({ state: "sold" }).where(eq(books.title, "Emma"));
const withBooks = { books: { columns: { title: true, state: true, details: true }, orderBy: books.title } };
assert.deepEqual(await db.query.authors.findMany({ columns: { name: true }, with: withBooks }), [
  {
    name: "Anne",
    books: [
      { title: "Emma", state: "sold", details: { pages: 474 } },
      { title: "Ulysses", state: "draft", details: null },
    ],
  },
]);
await db.delete(authors);
assert.equal(await db.$count(books), 0);
await db.$client.end();
console.log("checked");
