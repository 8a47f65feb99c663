import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { after, describe } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LeaseLostError, RefusedError, UsageError, connect } from "tenure-client";
import { LONG, PATIENCE, start, testsOn, until } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);

describe("locks", { concurrency: true }, () => {
  after(() => servers[Symbol.asyncDispose]());

  // promise:one-believer
  test("a lease excludes others until its block ends", async (client) => {
    const name = "a/b?c#%";
    const lease = await client.lock(name, LONG);
    {
      await using held = lease;
      assert.equal(await client.tryLock(name), null);
      await assert.rejects(client.lock(name, { timeoutMs: 1000 }), {
        name: "RefusedError",
        code: "still_held",
      });
      assert.equal((await client.get(name)).held?.token, held.token);
      await client.check(name, held.token);
    }
    assert(lease.signal.aborted);
    await assert.rejects(client.check(name, lease.token), RefusedError);
    assert((await client.tryLock(name))!.token > lease.token);
    await lease.release();
  });

  test("tasks lose no update, whatever the spelling", async (client) => {
    let counter = 0;
    const increment = async (): Promise<number> => (counter = await sleep(5, counter + 1));
    const names = Array.from({ length: 20 }, (_, i) => (i % 2 ? "b\u00fcro" : "bu\u0308ro"));
    await Promise.all(names.map((name) => client.withLock(name, LONG, increment)));
    assert.equal(counter, 20);
  });

  test("a lease outlives its ttl", async (client) => {
    await using lease = await client.lock("a", { ttlMs: 8000 });
    await until(() => lease.heldForMs > 8000 || !lease.held);
    assert((await client.get("a")).held!.held_for_ms! > 1000);
  });

  test("the caller's signal ends a wait, but not a lease", async (client, namespace) => {
    const controller = new AbortController();
    const { signal } = controller;
    const lease = await client.lock("a", { ...LONG, signal });
    assert.deepEqual(getEventListeners(signal, "abort"), []);
    const waiter = client.lock("a", { signal });
    await namespace.awaitWaiters("a", 1);
    controller.abort();
    await assert.rejects(waiter, { name: "AbortError" });
    await namespace.awaitWaiters("a", 0);
    assert(lease.held);
  });

  test("a revoke aborts the work", async (client, namespace) => {
    const work = client.withLock("a", { ttlMs: 8000 }, async ({ signal }) => {
      await namespace.revoke("a");
      await sleep(PATIENCE, null, { signal });
    });
    await assert.rejects(work, { name: "LeaseLostError", why: "revoked" });
  });

  test("a lost lease never ends a block silently", async (client, namespace) => {
    await assert.rejects(
      client.withLock("a", LONG, () => namespace.revoke("a", "--now")),
      LeaseLostError,
    );
    await assert.rejects(async () => {
      await using lease = await client.lock("a", LONG);
      await namespace.revoke(lease.name, "--now");
    }, LeaseLostError);
  });

  test("a callback that throws releases the lease", async (client) => {
    await assert.rejects(
      client.withLock("a", () => BigInt("x")),
      SyntaxError,
    );
    assert.equal((await client.get("a")).last_end?.why, "released");
  });

  test("close ends leases and calls", async (other, namespace) => {
    await other.lock("b", LONG);
    await using client = await connect(namespace.options);
    const lease = await client.lock("a", LONG);
    const waiter = assert.rejects(client.lock("b"), UsageError);
    await namespace.awaitWaiters("b", 1);
    await Promise.all([client.close(), waiter]);
    assert.throws(() => lease.signal.throwIfAborted(), { why: "closed" });
    await assert.rejects(client.lock("a"), UsageError);
    assert.equal((await other.get("a")).held, undefined);
  });

  test("wrong use is a UsageError", async (client) => {
    const calls: [string, () => Promise<unknown>][] = [
      ["bad_ttl", () => client.lock("a", { ttlMs: 15 })],
      ["bad_ttl", () => client.lock("a", { ttlMs: 500 })],
      ["bad_ttl", () => client.lock("a", { ttlMs: "15s" as never })],
      ["bad_name", () => client.lock("")],
      ["bad_name", () => client.get("\ud800")],
      ["bad_request", () => client.lock("a", Object.fromEntries([["ttl", 15]]))],
      ["bad_request", () => client.lock("a", { slots: 0 })],
      ["bad_request", () => client.withLock("a", {}, 7 as never)],
      ["bad_request", () => client.onceFor("a", { key: "k", rememberMs: 24 }, () => {})],
      ["bad_request", () => client.lockAll([])],
      ["bad_request", () => client.lockAll(["\u00fc", "u\u0308"])],
      ["bad_request", () => client.lock("a", { signal: new AbortController() as never })],
      ["held", () => client.withLock("a", { slots: 1 }, () => client.lock("a", { slots: 1 }))],
      ["held", () => client.withLock("a", () => client.lock("a"))],
    ];
    for (const [code, call] of calls) await assert.rejects(call, { name: "UsageError", code });
  });
});
