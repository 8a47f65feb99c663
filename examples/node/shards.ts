// Five workers share 20 shards. Each takes up to 7, so any three workers cover all shards.
// Usage: node build/shards.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { type Lease, LeaseLostError, connect } from "tenure-client";

await using client = await connect({ holder: process.argv[2] });

async function serve(lease: Lease): Promise<void> {
  // lease.slot is the number of the shard.
  while (lease.held) {
    console.log(`${lease.holder} works on ${lease.name} with token ${lease.token}`);
    await sleep(500);
  }
}

async function serveShards(delayMs: number): Promise<never> {
  await sleep(delayMs); // Workers that start together then get equal shares.
  for (;;) {
    try {
      await client.withLock("shards", { slots: 20, ttlMs: 5000 }, serve);
    } catch (error) {
      if (!(error instanceof LeaseLostError)) throw error;
      console.error(error.message);
    }
  }
}

await Promise.all(Array.from({ length: 7 }, (_, task) => serveShards(task * 500)));
