// Payload: four editors publish posts with one tag; searches, drafts, translations and a transaction.
import assert from "node:assert/strict";
import { getPayload } from "payload";
import config from "./payload_config.mjs";

// Outside of production, Payload first reads the catalogs and mends what differs from its configuration.
const payload = await getPayload({ config });
const ann = { email: "ann@example.com", password: "pencil-and-paper" };
await payload.create({ collection: "users", data: ann });
assert.ok((await payload.login({ collection: "users", data: ann })).token);
const tag = await payload.create({ collection: "tags", data: { name: "news" } });
await assert.rejects(payload.create({ collection: "tags", data: { name: "news" } }), /The following field is invalid: name/);

const collection = "posts";
await Promise.all(
  [0, 1, 2, 3].map(async (editor) => {
    for (let views = editor; views < 20; views += 4) {
      const content = { moods: [views % 2 ? "loud" : "calm"], details: { pages: views }, layout: [{ blockType: "quote", text: `Quote ${views}` }] };
      await payload.create({ collection, data: { title: `Post ${views}`, views, tags: [tag.id], _status: "published", ...content } });
    }
  }),
);
const find = async (where, options = {}) => (await payload.find({ collection, where, sort: "views", limit: 100, ...options })).docs;
const views = async (where, options = {}) => (await find(where, options)).map((post) => post.views);
assert.deepEqual(await views({ "tags.name": { equals: "news" }, moods: { in: ["loud"] } }, { limit: 3, page: 2 }), [7, 9, 11]);
assert.deepEqual(await views({ "details.pages": { equals: 17 } }), [17]);
assert.deepEqual(await views({ or: [{ "layout.text": { like: "quote 13" } }, { title: { contains: "t 4" } }] }), [4, 13]);
const tagged = await payload.findByID({ collection: "tags", id: tag.id, joins: { posts: { limit: 2, sort: "-views", count: true } } });
assert.deepEqual([tagged.posts.totalDocs, tagged.posts.docs.map((post) => post.views)], [20, [19, 18]]);

const [{ id }] = await find({ views: { equals: 0 } });
await payload.update({ collection, id, locale: "de", data: { title: "Beitrag" } });
await payload.update({ collection, id, draft: true, data: { title: "Unfinished" } });
assert.deepEqual((await payload.findByID({ collection, id, locale: "all" })).title, { en: "Post 0", de: "Beitrag" });
assert.deepEqual(await views({ title: { equals: "Unfinished" } }, { draft: true }), [0]);
assert.equal((await payload.findVersions({ collection, where: { parent: { equals: id } } })).totalDocs, 2);

const transactionID = await payload.db.beginTransaction();
await payload.delete({ collection, id, req: { transactionID } });
await payload.db.rollbackTransaction(transactionID);
assert.equal((await payload.delete({ collection, where: { views: { less_than: 5 } } })).docs.length, 5);
assert.equal((await payload.count({ collection })).totalDocs, 15);
console.log("checked");
process.exit();
