// The rule "work stops in time". The conformance suite checks what all clients share.
// These tests run one at a time, because they advance the clock.

import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type Client, type ConnectOptions, type Lease, type Schemas, connect } from "tenure-client";
import { startRelay, suspend } from "./network.js";
import { LONG, Namespace, PATIENCE, start, testsOn, until } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);
const EVERY = { ...LONG, everyMs: 1 };

interface Call {
  lease: Lease;
  finish: () => void;
  fail: (error: unknown) => void;
}

/** A work whose calls end only when the test says so. */
class Calls {
  readonly all: Call[] = [];
  readonly work = (lease: Lease): Promise<void> =>
    new Promise((finish, fail) => this.all.push({ lease, finish, fail }));

  async call(index: number): Promise<Call> {
    await until(() => this.all.length > index);
    return this.all[index]!;
  }

  [Symbol.dispose](): void {
    for (const { finish } of this.all) finish();
  }
}

/** Connects a client whose log goes into `lines`. */
function connectLogging(options: ConnectOptions, lines: string[]): Promise<Client> {
  const log = (line: string): number => lines.push(line);
  return connect({ ...options, logger: { warn: log, error: log } });
}

/** The reason with which the cluster shows a work as stuck. */
async function shownReason({ name, token }: Lease): Promise<string | undefined> {
  const response = await fetch(`http://${servers.members[0].clients}/v1/activity`);
  type Row = Omit<Schemas["ReportStuck"], "token"> & { token: string };
  const { stuck_work } = (await response.json()) as { stuck_work: Row[] };
  return stuck_work.find((row) => row.name === name && row.token === String(token))?.reason;
}

after(() => servers[Symbol.asyncDispose]());

describe("the callback of a lock", () => {
  test("fails after a revoke, even without reading its signal", async (client) => {
    const call = client.withLock("a", LONG, async (lease) => {
      await client.revoke("a", lease.token);
      await assert.rejects(lease.setValue("learns of the revoke"), { code: "ending" });
      assert(lease.held);
    });
    await assert.rejects(call, { name: "LeaseLostError", why: "revoked" });
    assert.equal((await client.get("a")).held, undefined);
  });

  it("stops at its own margin, which may be 0", { timeout: PATIENCE }, async (context) => {
    const relay = await startRelay(context, "127.0.0.1", servers);
    const endpoints = `127.0.0.1:${relay.port}`;
    await using client = await connect({ ...new Namespace(servers).options, endpoints });
    using usual = new Calls();
    using late = new Calls();
    const stopped = client.withLock("usual", LONG, usual.work);
    const completed = client.withLock("late", { ...LONG, stopMarginMs: 0 }, late.work);
    const [first, second] = [await usual.call(0), await late.call(0)];
    relay.drop();
    // No listener reads the clock, so only the timer of the margin can abort this signal.
    const abort = once(first.lease.signal, "abort");
    suspend(0.75 * LONG.ttlMs);
    await abort;
    assert(first.lease.held && !second.lease.signal.aborted);
    relay.cut();
    first.finish();
    second.finish();
    await Promise.all([assert.rejects(stopped, { why: "unheard" }), completed]);
  });

  test("is not stuck after it has released its lease", async (client) => {
    await using witness = await client.lock("witness", { ttlMs: 150_000 });
    await client.withLock("a", LONG, async (lease) => {
      await lease.release();
      suspend(61_000);
      // The same poll of the clock wakes this extend and any timer of stuck work.
      await until(() => witness.remainingMs > 100_000);
      assert(client.health().healthy);
    });
  });

  test("that outlasts close is stuck after a minute", async (_, namespace) => {
    const lines: string[] = [];
    const client = await connectLogging(namespace.options, lines);
    using calls = new Calls();
    const result = assert.rejects(client.withLock("a", LONG, calls.work), { why: "closed" });
    const { lease, finish } = await calls.call(0);
    await client.close();
    assert(client.health().healthy);
    suspend(60_000);
    await until(async () => (await shownReason(lease)) !== undefined);
    assert.equal(await shownReason(lease), "ignores_stop");
    assert.match(client.health().reason, /"a" still runs 60000 ms after it was asked to stop/);

    await namespace.revoke("a", "--now");
    suspend(LONG.ttlMs / 2);
    await until(() => client.health().reason.includes("after the loss of its lease"));
    finish();
    await result;
    assert(client.health().healthy);
    assert.equal(lines.filter((line) => line.includes("TENURE_WORK_STUCK")).length, 2);
  });
});

describe("everyMs", () => {
  test("a leader's calls share a term until one fails", async (client) => {
    using calls = new Calls();
    void client.election("a").lead({ ...EVERY, restartAfterMs: 0 }, calls.work);
    const first = await calls.call(0);
    first.finish();
    const second = await calls.call(1);
    assert.equal(second.lease.token, first.lease.token);
    second.fail(new RangeError());
    assert((await calls.call(2)).lease.token > first.lease.token);
  });

  test("a shard's call may return, and the next one follows the pause", async (_, namespace) => {
    const lines: string[] = [];
    await using client = await connectLogging(namespace.options, lines);
    using calls = new Calls();
    const options = { ...LONG, count: 1, everyMs: 400, restartAfterMs: LONG.ttlMs };
    void client.shards("a", options, calls.work);
    (await calls.call(0)).finish();
    const endedAt = performance.now();
    await calls.call(1);
    assert(performance.now() - endedAt >= 390);
    assert.deepEqual(lines, []);
  });

  test("a shutdown between two calls is immediate", async (client) => {
    const shutdown = new AbortController();
    const options = { ...LONG, everyMs: LONG.ttlMs, signal: shutdown.signal };
    const leases: Lease[] = [];
    const work = (lease: Lease): number => leases.push(lease);
    const results = [
      client.election("a").lead(options, work),
      client.shards("b", { ...options, count: 1 }, work),
    ];
    await until(() => leases.length === 2);
    shutdown.abort();
    await setImmediate();
    assert(leases.every((lease) => lease.signal.aborted && !lease.held));
    assert.deepEqual(await Promise.all(results), [undefined, undefined]);
  });

  test("close lets a call finish, with the locks inside it", async (other, namespace) => {
    const client = await connect(namespace.options);
    let wasAborted: boolean | undefined;
    await client.election("a").lead(EVERY, async (lease) => {
      await client.withLock("inside", LONG, async ({ signal }) => {
        void client.close();
        await setImmediate();
        wasAborted = signal.aborted || lease.signal.aborted;
      });
    });
    assert.equal(wasAborted, false);
    assert.equal((await other.get("a")).last_end?.why, "released");
  });

  test("close cancels a call after 3 s, and then waits for it", async (_, namespace) => {
    const client = await connect(namespace.options);
    using calls = new Calls();
    const result = client.shards("a", { ...EVERY, count: 1 }, calls.work);
    const { lease, finish } = await calls.call(0);
    const began = performance.now();
    const closed = client.close();
    await once(lease.signal, "abort");
    assert(performance.now() - began >= 2_990);
    await closed;
    assert(performance.now() - began >= 5_990);
    finish();
    await result;
  });

  test("a move lets a call finish", async (client, namespace) => {
    using calls = new Calls();
    void client.shards("a", { ...EVERY, count: 2 }, calls.work);
    await calls.call(1);
    await using other = await connect(namespace.options);
    const began = performance.now();
    using moved = new Calls();
    void other.shards("a", { ...EVERY, count: 2 }, moved.work);
    await until(() => calls.all.some(({ lease }) => lease.signal.aborted));
    assert(performance.now() - began >= 2_990);
    const { lease, finish } = calls.all.find(({ lease }) => lease.signal.aborted)!;
    finish();
    assert.equal((await moved.call(0)).lease.name, lease.name);
  });

  test("a revoke leaves a call no time to finish", async (client) => {
    const shutdown = new AbortController();
    using calls = new Calls();
    void client.election("a").lead({ ...EVERY, signal: shutdown.signal }, calls.work);
    const { lease } = await calls.call(0);
    await client.revoke("a", lease.token);
    await assert.rejects(lease.setValue("learns of the revoke"), { code: "ending" });
    assert.throws(() => lease.signal.throwIfAborted(), { why: "revoked" });
    shutdown.abort();
  });

  test("a slow call is logged and shown, but healthy", async (_, namespace) => {
    const lines: string[] = [];
    await using client = await connectLogging(namespace.options, lines);
    using calls = new Calls();
    void client.election("slow").lead(EVERY, calls.work);
    const { lease } = await calls.call(0);
    suspend(60_000);
    await until(async () => (await shownReason(lease)) === "slow_call");
    assert(client.health().healthy && !lease.signal.aborted);
    assert.match(lines.join(), /^\[TENURE_SLOW_CALL\] the work of "slow"/);
  });
});
