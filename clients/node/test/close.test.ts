// How `close` treats the callbacks of `withLock`, and the calls inside them.

import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe } from "node:test";
import { setImmediate } from "node:timers/promises";
import { UsageError, connect } from "tenure-client";
import { LONG, start, testsOn } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);

describe("close", () => {
  after(() => servers[Symbol.asyncDispose]());

  test("a callback without a signal keeps its lease and its result", async (client) => {
    const wasHeld = await client.withLock("a", LONG, async (lease) => {
      void client.close();
      await setImmediate();
      return lease.held;
    });
    assert(wasHeld);
  });

  test("a callback that stops at its signal is no success", async (client) => {
    const call = client.withLock("a", LONG, async ({ signal }) => {
      void setImmediate().then(() => client.close());
      await once(signal, "abort");
    });
    await assert.rejects(call, { why: "closed" });
  });

  test("a callback that awaits close keeps its grant until it ends", async (other, namespace) => {
    const client = await connect(namespace.options);
    const call = client.withLock("a", LONG, async ({ token }) => {
      await client.close();
      await other.check("a", token);
    });
    await assert.rejects(call, { why: "closed" });
    assert.equal((await other.get("a")).held, undefined);
  });

  test("a callback's wait for another lock ends while its lease is held", async (client) => {
    await client.lock("taken", LONG);
    await client.withLock("a", LONG, async (lease) => {
      const waiter = client.lock("taken");
      void client.close();
      await assert.rejects(waiter, UsageError);
      assert(lease.held);
    });
  });
});
