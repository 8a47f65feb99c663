// A replica of a service, of which one leads at a time. The environment configures it.
// Usage: node build/service.js

import { once } from "node:events";
import { open } from "tenure-client";

const shutdown = new AbortController();
process.once("SIGTERM", () => shutdown.abort());

try {
  await using client = open();
  const election = client.election("billing/leader");
  const options = { ttlMs: 5000, signal: shutdown.signal };
  await election.lead(options, async ({ token, signal }) => {
    console.log(`leads with token ${token}`);
    await once(signal, "abort"); // The leader's work goes here, and stops with the signal.
    console.log(`stopped with token ${token}`);
  });
} catch (error) {
  console.error(String(error));
  process.exitCode = 1;
}
