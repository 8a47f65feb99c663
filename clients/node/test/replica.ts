// A replica for tests/system/schedule. Usage: scheduled NAME CRON ZONE MAX_SECONDS COMMAND...

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { open } from "tenure-client";

const [name, cron, zone, seconds, program, ...args] = process.argv.slice(2);
assert(name && cron && zone && program);
const options = { cron, zone, ttlMs: 5000, maxTimeMs: Number(seconds) * 1000 };

await using client = open();
process.once("SIGTERM", () => void client.close());
await client.schedule(name, options, async ({ signal }, key) => {
  const env = { ...process.env, TENURE_OCCURRENCE: key };
  const child = spawn(program, args, { env, stdio: "inherit" });
  signal.addEventListener("abort", () => child.kill("SIGKILL"));
  await once(child, "exit");
  assert.equal(child.exitCode, 0, "the command failed");
});
