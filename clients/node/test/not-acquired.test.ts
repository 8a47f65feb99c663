import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { connect, isBusy, isNotAcquired } from "tenure-client";
import { startRelay } from "./network.js";
import { LONG, Namespace, PATIENCE, start, testsOn } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);

const BUSY = { busy: true, notAcquired: true };
const NOT_ACQUIRED = { busy: false, notAcquired: true };
const NEITHER = { busy: false, notAcquired: false };
const TRY = { timeoutMs: 0 };

const kindOf = (error: unknown): object => ({
  busy: isBusy(error),
  notAcquired: isNotAcquired(error),
});
const noWork = (): never => assert.fail("the work has started");

async function rejects(call: Promise<unknown>, fields: object, kind: object): Promise<void> {
  await assert.rejects(call, fields);
  assert.deepEqual(await call.catch(kindOf), kind);
}

describe("isBusy and isNotAcquired", { concurrency: true }, () => {
  after(() => servers[Symbol.asyncDispose]());

  test("a held lease is busy", async (client) => {
    await client.lock("a", LONG);
    const held = { name: "RefusedError", code: "held" };
    await rejects(client.withLock("a", TRY, noWork), held, BUSY);
    await rejects(client.lockAll(["a", "b"], TRY), held, BUSY);
    await rejects(client.lock("a", { timeoutMs: 1000 }), { code: "still_held" }, BUSY);
    await rejects(client.lockAll(["a", "b"], { timeoutMs: 1000 }), { code: "still_held" }, BUSY);
  });

  test("another refusal is not busy", async (client) => {
    const lease = await client.lock("a", LONG);
    await lease.release({ cooldownMs: PATIENCE });
    await rejects(client.withLock("a", TRY, noWork), { code: "cooldown" }, NOT_ACQUIRED);
  });

  test("a refused read inside the work is neither", async (client) => {
    const call = client.withLock("a", LONG, ({ token }) => client.check("a", token + 1n));
    await rejects(call, { name: "RefusedError" }, NEITHER);
  });

  test("an inner lock is busy only inside the outer work", async (client) => {
    await client.lock("inner", LONG);
    const work = (): Promise<never> =>
      client.withLock("inner", TRY, noWork).catch((error: unknown) => {
        assert.deepEqual(kindOf(error), BUSY);
        throw error;
      });
    const held = { name: "RefusedError", code: "held" };
    await rejects(client.withLock("a", LONG, work), held, NEITHER);
    await rejects(client.onceFor("b", { ...LONG, key: "1" }, work), held, NEITHER);
  });

  test("a loss is neither", async (client, namespace) => {
    const call = client.withLock("a", LONG, () => namespace.revoke("a", "--now"));
    await rejects(call, { name: "LeaseLostError" }, NEITHER);
  });

  test("wrong use is neither", async (client) => {
    await rejects(client.withLock("..", noWork), { code: "bad_name" }, NEITHER);
    await rejects(client.withLock("a", { ttlMs: 15 }, noWork), { code: "bad_ttl" }, NEITHER);
    await client.withLock("a", LONG, () =>
      rejects(client.lock("a"), { name: "UsageError", code: "held" }, NEITHER),
    );
  });

  test("an aborted wait is neither, whatever the reason", async (client) => {
    const reason: unknown = await client.check("a", 1n).catch((error: unknown) => error);
    const call = client.lock("a", { signal: AbortSignal.abort(reason) });
    await rejects(call, { name: "RefusedError" }, NEITHER);
  });

  it("an outage counts only before the work", { timeout: PATIENCE }, async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    const { options } = new Namespace(servers);
    const relay = await startRelay(context, "127.0.0.1", servers);
    const endpoints = `127.0.0.1:${relay.port}`;
    await using client = await connect({ ...options, endpoints, requestTimeoutMs: 3000 });
    const call = client.withLock("a", LONG, () => {
      relay.close();
      relay.cut();
      return client.get("a");
    });
    await rejects(call, { name: "UnavailableError" }, NEITHER);
    await rejects(client.withLock("b", TRY, noWork), { name: "UnavailableError" }, NOT_ACQUIRED);
  });

  it("an unknown outcome is not acquired", { timeout: PATIENCE }, async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    const { options } = new Namespace(servers);
    const relay = await startRelay(context, "127.0.0.1", servers);
    const endpoints = `127.0.0.1:${relay.port}`;
    await using client = await connect({ ...options, endpoints, requestTimeoutMs: 3000 });
    relay.close();
    relay.drop();
    const call = client.withLock("a", TRY, noWork);
    await rejects(call, { name: "UnknownOutcomeError" }, NOT_ACQUIRED);
    relay.cut();
  });

  it("another cluster is not acquired", { timeout: PATIENCE }, async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    await using other = await start(1);
    const target = { ...servers };
    const relay = await startRelay(context, "127.0.0.1", target);
    const { options } = new Namespace(servers);
    const endpoints = `127.0.0.1:${relay.port}`;
    await using client = await connect({ ...options, endpoints, requestTimeoutMs: 3000 });
    target.members = other.members;
    relay.cut();
    await assert.rejects(client.get("a"));
    await rejects(client.withLock("a", noWork), { name: "OtherClusterError" }, NOT_ACQUIRED);
  });

  it("other values are neither", () => {
    for (const value of [undefined, null, "held", { code: "held" }, new Error("held")])
      assert.deepEqual(kindOf(value), NEITHER);
  });
});
