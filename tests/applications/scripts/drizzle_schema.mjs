// Drizzle: the schema from which drizzle-kit generates its migration.
import { relations } from "drizzle-orm";
import { index, integer, jsonb, pgEnum, pgTable, serial, text, timestamp } from "drizzle-orm/pg-core";

export const state = pgEnum("state", ["draft", "sold"]);
export const authors = pgTable("authors", {
  id: serial().primaryKey(),
  name: text().notNull().unique(),
  created: timestamp({ withTimezone: true }).defaultNow(),
});
export const books = pgTable(
  "books",
  {
    id: integer().primaryKey().generatedAlwaysAsIdentity(),
    author: integer().references(() => authors.id, { onDelete: "cascade" }),
    title: text().notNull(),
    state: state().default("draft"),
    details: jsonb(),
  },
  (/** @type {any} */ table) => [index("books_title").on(table.title)],
);
export const ofAuthors = relations(authors, (/** @type {any} */ { many }) => ({ books: many(books) }));
export const ofBooks = relations(books, (/** @type {any} */ { one }) => ({
  writer: one(authors, { fields: [books.author], references: [authors.id] }),
}));
