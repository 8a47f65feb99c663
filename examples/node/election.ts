// One of several processes leads, and another takes over if it fails.
// Usage: node build/election.js HOLDER

import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "tenure-client";

await using client = await connect({ holder: process.argv[2] });
const election = client.election("leader");
for (;;) {
  const lease = await election.campaign({ ttlMs: 5000 });
  while (!lease.signal.aborted) {
    console.log(`${lease.holder} works on ${lease.name} with token ${lease.token}`);
    await sleep(500);
  }
  console.error(String(lease.signal.reason));
}
