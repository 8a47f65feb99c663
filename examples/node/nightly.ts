// Start this from cron on every machine: the job runs on one of them, once a night.
// Usage: node build/nightly.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "tenure-client";

await using client = await connect({ holder: process.argv[2] });
const options = { periodMs: 24 * 3600 * 1000, ttlMs: 5000 };
const { ran } = await client.once("nightly", options, async ({ holder, name, token, signal }) => {
  for (let step = 0; step < 6; step++) {
    console.log(`${holder} works on ${name} with token ${token}`);
    await sleep(500);
    signal.throwIfAborted();
  }
  console.log(`${holder} finished with token ${token}`);
});
if (!ran) console.error("the job has already run tonight");
