// Any number of workers share 20 shards evenly.
// Usage: node build/shards.js HOLDER

import { open } from "tenure-client";

const holder = process.argv[2];
await using client = open({ holder });
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => void client.close());

await client.shards("shards", { count: 20, ttlMs: 5000, everyMs: 500 }, ({ name, token }) => {
  // The argument also has `slot`, the number of the shard.
  console.log(`${holder} works on ${name} with token ${token}`);
});
