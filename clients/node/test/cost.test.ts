// These tests are not concurrent, because they stop the clock of the process.

import assert from "node:assert/strict";
import os from "node:os";
import { after, afterEach, describe, mock } from "node:test";
import { type Lease, LeaseLostError } from "tenure-client";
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

  test("each view of a lease shows a suspend at once", async (client) => {
    const views: ((lease: Lease) => boolean)[] = [
      (lease) => lease.held,
      (lease) => lease.remainingMs > 0,
      (lease) => !lease.signal.aborted,
      (lease) => !lease.ending.aborted,
    ];
    let suspended = 0;
    const { uptime } = os;
    mock.method(os, "uptime", () => uptime() + suspended);
    for (const [i, believes] of views.entries()) {
      const work = (lease: Lease): void => {
        const stopped = stopMonotonicClock();
        assert(believes(lease));
        suspended += LONG.ttlMs / 1000;
        assert(!believes(lease));
        stopped.restore();
      };
      await assert.rejects(client.withLock(`view/${i}`, LONG, work), LeaseLostError);
    }
  });
});
