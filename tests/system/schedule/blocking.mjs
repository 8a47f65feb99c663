// A replica whose work blocks the event loop, which extends the lease.
// Usage: blocking.mjs NAME CRON ZONE MAX_SECONDS COMMAND...

import { execFileSync } from "node:child_process";
import { open } from "tenure-client";

const [name, cron, zone, seconds, program, ...args] = process.argv.slice(2);
const options = { cron, zone, ttlMs: 5000, maxTimeMs: Number(seconds) * 1000 };

await open().schedule(name, options, async () => {
  execFileSync(program, args);
});
