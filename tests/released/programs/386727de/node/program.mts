// A program written against the Node.js client of release 386727de. Never change it.
// It names the exports, methods, options and fields that this release added.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type LeadOptions, type ScheduleOptions, connect } from "tenure-client";
import { type FiredRun, startServer } from "tenure-client/testing";

const ttlMs = 120_000;
const requestTimeoutMs = 60_000;

async function leadsAgain(): Promise<void> {
  const client = await connect({ requestTimeoutMs });
  const shutdown = new AbortController();
  const options: LeadOptions = { ttlMs, restartAfterMs: 1, signal: shutdown.signal };
  let terms = 0;
  await client.election("e").lead(options, () => {
    if (++terms === 1) throw new Error("failure");
    shutdown.abort();
  });
  assert.equal(terms, 2);
  await client.close();
}

/** The first attempt fails. The second one finishes during a shutdown. */
async function firedJobIsRetried(): Promise<void> {
  await using server = await startServer({ requestTimeoutMs });
  const shutdown = new AbortController();
  const options: ScheduleOptions = {
    cron: "@yearly",
    zone: "UTC",
    attempts: 2,
    retryAfterMs: 1,
    finishWithinMs: 60_000,
    reportMessages: true,
    ttlMs,
    signal: shutdown.signal,
  };
  const keys: string[] = [];
  let wasCancelled: boolean | undefined;
  const schedule = server.client.schedule("report", options, async (lease, key) => {
    if (keys.push(key) === 1) throw new TypeError("no disk");
    shutdown.abort();
    await sleep(50);
    wasCancelled = lease.signal.aborted;
  });
  const first: FiredRun = await server.fire("report", { namespace: "default", timeoutMs: 60_000 });
  assert.deepEqual([first.state, first.reason], ["failed", "TypeError: no disk"]);
  await schedule;
  assert.deepEqual(keys, [first.key, first.key]);
  assert.equal(wasCancelled, false);
}

await leadsAgain();
await firedJobIsRetried();
console.log("passed");
