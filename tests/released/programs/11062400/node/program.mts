// A program written against the Node.js client of release 11062400. Never change it.
// It names the exports, methods, options and fields that this release added.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import {
  type Client,
  type Health,
  type Job,
  type LeadOptions,
  type Lease,
  type LeaseGroup,
  LeaseLostError,
  type OccurrenceOptions,
  type OccurrenceResult,
  type OnceEachOptions,
  type OnceForOptions,
  OtherClusterError,
  type PageOptions,
  type ReleaseOptions,
  type RevokeOptions,
  TenureError,
  type Unit,
  connect,
  occurrenceKey,
  open,
} from "tenure-client";
import {
  FakeLease,
  type TestClientOptions,
  type TestServer,
  startServer,
} from "tenure-client/testing";

const HOUR = 3_600_000;
const ttlMs = 120_000;
const requestTimeoutMs = 60_000;

async function aborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

async function jobs(client: Client): Promise<void> {
  const noon = new Date("2026-12-26T12:20Z");
  assert.equal(occurrenceKey("week" satisfies Unit, noon), "2026-W52");
  assert.equal(occurrenceKey(HOUR / 4, noon.getTime()), "2026-12-26T12:15Z");
  const job: Job<string> = (lease, key) => `${lease.name} ${key}`;
  const options: OccurrenceOptions = { ttlMs, rememberMs: 48 * HOUR, countFailures: false };
  const daily: OnceEachOptions = { ...options, unit: "day" };
  const first: OccurrenceResult<string> = await client.onceEach("nightly", daily, job);
  assert.equal(first.ran && first.result, `nightly ${first.key}`);
  const second = await client.onceFor("nightly", { key: first.key }, job);
  assert.ok(!second.ran && second.doneBy === "h" && second.doneAgoMs >= 0);

  // The first failure leaves the occurrence open, and the second counts.
  for (const atMostOnce of [false, true]) {
    const version: OnceForOptions = { ...options, key: "v1", atMostOnce };
    const failed = client.onceFor("migrate", version, () => Promise.reject(new RangeError()));
    await assert.rejects(failed, RangeError);
  }
  assert.equal((await client.onceFor("migrate", { key: "v1" }, job)).ran, false);
}

async function queues(client: Client): Promise<void> {
  const page: PageOptions = { limit: 10 };
  const { token, next } = await client.withLock("a", { ttlMs }, async ({ token }) => {
    const next = client.lock("a", { ttlMs, independent: true });
    let queue = await client.queue("a", page);
    while (!queue.total) queue = await client.queue("a");
    assert.equal(queue.waiters[0]?.holder, "h");
    return { token, next };
  });
  await (await next).release({ cooldownMs: HOUR } satisfies ReleaseOptions);
  assert.ok((await client.get("a")).cooldown);
  assert.equal((await client.history("a", page)).ends[1]?.end.token, token);
}

async function leads(client: Client): Promise<void> {
  const election = client.election("e");
  const shutdown = new AbortController();
  const options: LeadOptions = { ttlMs, value: "1", signal: shutdown.signal };
  const revoke: RevokeOptions = { why: "maintenance", now: false, heir: undefined };
  const terms: Health[] = [];
  await election.lead(options, async (lease) => {
    terms.push(election.health());
    if (terms.length === 1) await client.revoke("e", lease.token, revoke);
    else shutdown.abort();
    await aborted(lease.signal);
  });
  assert.equal(terms.length, 2);
  assert.ok(terms.every((it) => it.healthy && it.leading && typeof it.reason === "string"));
  assert.equal(await election.leader(), null);
  assert.equal(await election.lead(() => 7), 7);
}

async function kit(): Promise<void> {
  const defaults: TestClientOptions = { namespace: "n", holder: "h", requestTimeoutMs };
  await using server: TestServer = await startServer(defaults);
  server.stop();
  server.resume();
  const group = await server.client.lockAll(["a", "b"], { ttlMs });
  await server.lose("a");
  await aborted(group.ending);
  server.setEnv();
  await using implicit = await connect();
  await using explicit = await connect({ endpoints: server.endpoint });
  for (const client of [implicit, explicit, await server.connect({ holder: "other" })]) {
    const lease = await client.lock("c", { ttlMs });
    await server.lose("c", { namespace: "n" });
    await aborted(lease.signal);
    assert.ok(lease.signal.reason instanceof LeaseLostError);
  }
}

async function fakes(): Promise<void> {
  const fake = new FakeLease({ name: "a", holder: "h", token: 7n, slot: 0 });
  await fake.setValue("1");
  fake.revoke();
  assert.ok(fake.ending.aborted && fake.held);
  await fake.transfer("other");
  assert.deepEqual([fake.value, fake.released], ["1", { to: "other" }]);
  const lost = new FakeLease();
  lost.lose();
  await assert.rejects(lost.release(), LeaseLostError);
}

/** Programs implement both interfaces, so neither may gain a required member. */
export function ownFakes(signal: AbortSignal, done: () => Promise<void>): LeaseGroup {
  const shared = { signal, ending: signal, held: true, release: done, [Symbol.asyncDispose]: done };
  const grant = {
    name: "a",
    holder: "h",
    token: 1n,
    slot: undefined,
    remainingMs: 1,
    heldForMs: 1,
  };
  const lease: Lease = { ...shared, ...grant, setValue: done, transfer: done };
  return { ...shared, leases: [lease], get: () => lease };
}

const client: Client = open({ holder: "h", requestTimeoutMs });
for (const part of [jobs, queues, leads]) await part(client);
await client.close();
await kit();
await fakes();
const other = new OtherClusterError("a", "b");
assert.ok(other instanceof TenureError && other.expected === "a" && other.found === "b");
assert.equal(createRequire(import.meta.url)("tenure-client").TenureError, TenureError);
console.log("passed");
