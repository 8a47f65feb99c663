// A program written against the Node.js client of release ead7e687. Never change it.
// It names the exports, methods, options and fields that this release added.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Client,
  type JobOptions,
  type Lease,
  type ScheduleOptions,
  type ScheduledJob,
  TimedOutError,
  UsageError,
  connect,
  occurrenceKey,
} from "tenure-client";
import { startServer } from "tenure-client/testing";

const HOUR = 3_600_000;
const ttlMs = 120_000;
const requestTimeoutMs = 60_000;
const terms: JobOptions = { ttlMs, stopMarginMs: 1000 };

async function aborted({ signal }: Lease): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

function command(...words: string[]): number | null {
  return spawnSync(process.env.TENURE_BIN!, words).status;
}

async function schedules(client: Client): Promise<void> {
  const cron = "* * * * *";
  // After this failed run, the schedule catches up instead of waiting for the next minute.
  assert.equal(command("run", "tick", "--cron", cron, "--zone", "UTC", "--", "false"), 1);
  const shutdown = new AbortController();
  const options: ScheduleOptions = {
    cron,
    zone: "UTC",
    catchUpMs: HOUR,
    maxTimeMs: HOUR,
    stopMarginMs: 1000,
    atMostOnce: false,
    countFailures: false,
    holder: "h",
    value: "1",
    ttlMs,
    signal: shutdown.signal,
  };
  const runs: { key: string; scheduledAt: Date; held: boolean }[] = [];
  const job: ScheduledJob = async (lease, key, scheduledAt) => {
    shutdown.abort();
    await aborted(lease);
    runs.push({ key, scheduledAt, held: lease.held });
  };
  await client.schedule("tick", options, job);
  const { key } = runs[0];
  assert.deepEqual(runs, [{ key, scheduledAt: new Date(`${key}Z`), held: true }]);
  await assert.rejects(client.schedule("tick", { cron: "never", zone: "UTC" }, job), UsageError);
}

async function jobs(client: Client): Promise<void> {
  const noon = new Date("2026-12-26T12:20Z");
  assert.equal(occurrenceKey("minute", noon), "2026-12-26T12:20Z");
  assert.equal(occurrenceKey("hour", noon), "2026-12-26T12:00Z");

  // Neither a timeout nor a cancellation uses up the occurrence.
  const v1 = { ...terms, key: "v1" };
  await assert.rejects(client.onceFor("migrate", { ...v1, maxTimeMs: 10 }, aborted), TimedOutError);
  const caller = new AbortController();
  const cancelled = client.onceFor("migrate", { ...v1, signal: caller.signal }, (lease) => {
    caller.abort();
    return aborted(lease);
  });
  await assert.rejects(cancelled, { name: "AbortError" });
  assert.ok((await client.onceFor("migrate", v1, () => {})).ran);
  assert.ok((await client.once("spaced", { ...terms, periodMs: HOUR }, () => {})).ran);
}

async function leads(client: Client): Promise<void> {
  const election = client.election("e");
  const failure = new Error("failure");
  const leading = election.lead({ ttlMs, stopMarginMs: 1000 }, () => {
    assert.equal(election.health().connected, true);
    throw failure;
  });
  await assert.rejects(leading, failure);
}

async function accessFile(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "access"));
  const path = join(folder, "shop.json");
  const flags = ["--role", "app", "-n", "prod", "--access-file", path];
  assert.equal(command("token", "create", "shop", ...flags), 0);
  for (const name of ["ENDPOINTS", "CA", "CREDENTIAL"]) delete process.env[`TENURE_${name}`];
  process.env.TENURE_ACCESS_FILE = path;
  const shop = await connect({ requestTimeoutMs });
  // This is the longest ttl of a direct acquire.
  await (await shop.lock("shop", { ttlMs: 30_000 })).release();
  assert.equal((await shop.get("shop")).namespace, "prod");
  await shop.close();
  delete process.env.TENURE_ACCESS_FILE;
  rmSync(folder, { recursive: true });
}

async function sharedServer(): Promise<void> {
  await using own = await startServer({ requestTimeoutMs });
  assert.equal(own.namespace, "default");
  process.env.TENURE_TEST_SERVER = own.endpoint;
  await using shared = await startServer({ requestTimeoutMs });
  assert.notEqual(shared.namespace, own.namespace);
  assert.throws(() => shared.stop(), UsageError);
  const lease = await shared.client.lock("a", { ttlMs });
  await own.lose("a", { namespace: shared.namespace });
  await aborted(lease);
}

const client = await connect({ requestTimeoutMs });
await schedules(client);
await jobs(client);
await leads(client);
await client.close();
await accessFile();
await sharedServer();
console.log("passed");
