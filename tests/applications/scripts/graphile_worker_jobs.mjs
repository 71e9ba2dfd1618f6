// graphile-worker: adds jobs from JavaScript and from SQL, replaces and removes one by its key, and runs the rest.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { makeWorkerUtils, runOnce } from "graphile-worker";

const options = { connectionString: process.env.DATABASE_URL };
const utils = await makeWorkerUtils(options);
/** @param {string} text */
const sql = async (text) => (await utils.withPgClient((/** @type {any} */ client) => client.query(text))).rows;

await utils.addJob("greet", { name: "Anne" }, { jobKey: "ann" });
await utils.addJob("greet", { name: "Ann" }, { jobKey: "ann", queueName: "mail" });
await sql(`SELECT graphile_worker.add_job('greet', json_build_object('name', 'Bob'), priority := 5)`);
await utils.addJob("greet", { name: "Cleo" }, { jobKey: "cleo" });
await sql("SELECT graphile_worker.remove_job('cleo')");
const failing = await utils.addJob("fail", {}, { maxAttempts: 1 });

/** @type {string[]} */
const greeted = [];
await runOnce({
  ...options,
  taskList: {
    greet: (/** @type {{name: string}} */ payload) => void greeted.push(payload.name),
    fail: () => Promise.reject(new Error("no paper")),
  },
});
assert.deepEqual(greeted, ["Ann", "Bob"]);
const left = "SELECT task_identifier, attempts, last_error FROM graphile_worker.jobs";
// runOnce can return before the results of the jobs are written.
const deadline = Date.now() + 60_000;
while (Date.now() < deadline && (await sql(`${left} WHERE locked_at IS NOT NULL`)).length > 0) await setTimeout(20);
assert.deepEqual(await sql(left), [{ task_identifier: "fail", attempts: 1, last_error: "no paper" }]);
await utils.completeJobs([failing.id]);
assert.deepEqual(await sql(left), []);
await utils.release();
console.log("checked");
