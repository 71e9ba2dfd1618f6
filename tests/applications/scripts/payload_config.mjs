// A blog for Payload, with translations, drafts, blocks and relations.
import { postgresAdapter } from "@payloadcms/db-postgres";
import { buildConfig } from "payload";

export default buildConfig({
  secret: "pencil-and-paper",
  telemetry: false,
  typescript: { autoGenerate: false },
  db: postgresAdapter({ pool: { connectionString: process.env.DATABASE_URL }, migrationDir: "migrations" }),
  localization: { locales: ["en", "de"], defaultLocale: "en" },
  collections: [
    { slug: "users", auth: true, fields: [] },
    {
      slug: "tags",
      fields: [
        { name: "name", type: "text", unique: true },
        { name: "posts", type: "join", collection: "posts", on: "tags" },
      ],
    },
    {
      slug: "posts",
      versions: { drafts: true, maxPerDoc: 2 },
      fields: [
        { name: "title", type: "text", localized: true, index: true },
        { name: "views", type: "number" },
        { name: "moods", type: "select", hasMany: true, options: ["calm", "loud"] },
        { name: "tags", type: "relationship", relationTo: "tags", hasMany: true },
        { name: "details", type: "json" },
        { name: "layout", type: "blocks", blocks: [{ slug: "quote", fields: [{ name: "text", type: "text" }] }] },
      ],
    },
  ],
});
