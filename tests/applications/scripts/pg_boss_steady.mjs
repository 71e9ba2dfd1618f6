// pg-boss: sends and completes jobs until the file `stop` exists. It prints the number of each, and leaves one job for its next run.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { PgBoss } from "pg-boss";

const boss = new PgBoss({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 120_000 });
boss.on("error", (/** @type {Error} */ error) => {
  console.error(error);
  process.exit(1);
});
await boss.start();
if (!(await boss.getQueue("mail"))) {
  await boss.createQueue("mail");
  await boss.send("mail", { number: 1 });
}
while (!existsSync("stop")) {
  const [job] = await boss.fetch("mail");
  assert.ok(job, "the job that was sent last is there");
  await boss.complete("mail", job.id);
  await boss.send("mail", { number: job.data.number + 1 });
  console.log("wrote", job.data.number);
  await setTimeout(100);
}
await boss.stop();
