// At most three processes work at a time.
// Usage: node build/semaphore.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { LeaseLostError, connect } from "tenure-client";

await using client = await connect({ holder: process.argv[2] });
for (;;) {
  try {
    await client.withLock("gpu", { slots: 3, ttlMs: 5000 }, async (lease) => {
      for (let step = 0; step < 4 && !lease.signal.aborted; step++) {
        console.log(`${lease.holder} works on ${lease.name} with token ${lease.token}`);
        await sleep(500);
      }
    });
  } catch (error) {
    if (!(error instanceof LeaseLostError)) throw error;
    console.error(error.message);
  }
}
