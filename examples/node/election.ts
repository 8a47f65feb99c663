// One of several processes leads, and another takes over if it fails.
// Usage: node build/election.js HOLDER

import { open } from "tenure-client";

await using client = open({ holder: process.argv[2] });
const election = client.election("leader");
await election.lead({ ttlMs: 5000, everyMs: 500 }, (lease) => {
  console.log(`${lease.holder} works on ${lease.name} with token ${lease.token}`);
});
