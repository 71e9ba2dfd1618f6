// pg-boss: creates its schema, runs a job, retries a failed one, and uses a queue with its own partition.
import assert from "node:assert/strict";
import { PgBoss } from "pg-boss";

const boss = new PgBoss({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 120_000 });
boss.on("error", (/** @type {Error} */ error) => {
  console.error(error);
  process.exit(1);
});
await boss.start();

await boss.createQueue("mail");
const id = await boss.send("mail", { to: "ann" });
const worked = new Promise((resolve) => {
  boss.work("mail", async (/** @type {{data: object}[]} */ [job]) => {
    resolve(job.data);
    return { sent: true };
  });
});
assert.deepEqual(await worked, { to: "ann" });
await boss.offWork("mail", { wait: true });
const done = await boss.getJobById("mail", id);
assert.deepEqual([done.state, done.output], ["completed", { sent: true }]);

await boss.createQueue("reports", { partition: true, policy: "short", retryLimit: 1 });
const report = await boss.send("reports", { month: 1 });
assert.equal(await boss.send("reports", { month: 2 }), null, "the policy allows one waiting job");
for (const state of ["retry", "failed"]) {
  const [job] = await boss.fetch("reports");
  assert.equal(job.id, report);
  await boss.fail("reports", report, { reason: "no paper" });
  assert.equal((await boss.getJobById("reports", report)).state, state);
}
await boss.supervise();
await boss.deleteQueue("reports");
assert.equal(await boss.getQueue("reports"), null);
await boss.stop();
console.log("checked");
