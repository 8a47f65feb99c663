// These tests are not concurrent, because they stop the clock of the process.

import assert from "node:assert/strict";
import os from "node:os";
import { after, afterEach, describe, mock } from "node:test";
import { type Lease, LeaseLostError } from "tenure-client";
import { exactNow } from "../dist/node/runtime/clock.js";
import { suspendUnnoticed } from "./network.js";
import { LONG, start, testsOn } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);

/** The last read of the uptime then stays fresh, however slow the machine is. */
function stopMonotonicClock(): { restore(): void } {
  const instant = performance.now();
  return mock.method(performance, "now", () => instant).mock;
}

describe("the cost of a lock", () => {
  afterEach(() => mock.reset());
  after(() => servers[Symbol.asyncDispose]());

  test("only the checks of belief read the uptime", async (client) => {
    stopMonotonicClock();
    const reads = mock.method(os, "uptime").mock;
    const counts = [];
    for (let i = 0; i < 20; i++) {
      reads.resetCalls();
      await (await client.lock("a", LONG)).release();
      counts.push(reads.callCount());
    }
    // The poll of the alarms adds reads to a slow cycle.
    assert(Math.min(...counts) <= 8, `reads: ${counts.join()}`);
  });

  test("a signal exists only once the program reads it", async (client) => {
    const reads = mock.getter(AbortController.prototype, "signal").mock;
    const count = (): number => new Set(reads.calls.map((call) => call.result)).size;
    const cycles = 20;
    for (let i = 0; i < cycles; i++) await client.withLock("a", LONG, () => {});
    assert(count() < cycles, `${count()} signals`);
    const copy = { ...(await client.withLock("a", LONG, (lease) => lease)) };
    assert(copy.signal.aborted && copy.ending.aborted);
  });

  test("a program can replace a signal of its lease", async (client) => {
    await using lease = await client.lock("a", LONG);
    const signal = AbortSignal.abort();
    assert.equal(Object.assign(Object.create(lease) as Lease, { signal }).signal, signal);
    assert(!lease.signal.aborted);
    assert.equal(Object.assign(lease, { ending: signal }).ending, signal);
  });

  test("no work starts under a grant that has expired in a suspend", async (client) => {
    const { parse } = JSON;
    // The first suspend follows the grant, and the second follows its confirmation.
    let suspendsLeft = 2;
    mock.method(JSON, "parse", (...args: Parameters<typeof parse>): unknown => {
      if (suspendsLeft > 0 && args[0].includes('"confirmed":true')) {
        suspendsLeft -= 1;
        const stopped = stopMonotonicClock();
        setImmediate(() => stopped.restore());
        exactNow();
        suspendUnnoticed(LONG.ttlMs);
      }
      return parse(...args);
    });
    await client.withLock("a", LONG, (lease) => assert(lease.held));
    assert.equal(suspendsLeft, 0);
  });

  test("each view of a lease shows a suspend at once", async (client) => {
    const views: ((lease: Lease) => boolean)[] = [
      (lease) => lease.held,
      (lease) => lease.remainingMs > 0,
      (lease) => !lease.signal.aborted,
      (lease) => !lease.ending.aborted,
    ];
    for (const [i, believes] of views.entries()) {
      const work = (lease: Lease): void => {
        const stopped = stopMonotonicClock();
        assert(believes(lease));
        suspendUnnoticed(LONG.ttlMs);
        assert(!believes(lease));
        stopped.restore();
      };
      await assert.rejects(client.withLock(`view/${i}`, LONG, work), LeaseLostError);
    }
  });
});
