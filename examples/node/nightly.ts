// Start this from cron on every machine: the job runs on one of them, once a night.
// Usage: node build/nightly.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { open } from "tenure-client";

// Unlike connect, open lets the job wait if the cluster is down when cron starts it.
await using client = open({ holder: process.argv[2] });
const night = await client.onceEach("nightly", { unit: "day", ttlMs: 5000 }, async (lease) => {
  const { holder, name, token, signal } = lease;
  for (let step = 0; step < 6; step++) {
    console.log(`${holder} works on ${name} with token ${token}`);
    await sleep(500);
    signal.throwIfAborted();
  }
  console.log(`${holder} finished with token ${token}`);
});
if (!night.ran) console.error(`${night.doneBy} has already run the job for ${night.key}`);
