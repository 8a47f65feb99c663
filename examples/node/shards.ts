// Any number of workers share 20 shards evenly.
// Usage: node build/shards.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { open } from "tenure-client";

const holder = process.argv[2];
await using client = open({ holder });
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void client.close());

await client.shards("shards", { count: 20, ttlMs: 5000 }, async ({ name, token, signal }) => {
  // The argument also has `slot`, the number of the shard.
  while (!signal.aborted) {
    console.log(`${holder} works on ${name} with token ${token}`);
    await sleep(500);
  }
});
