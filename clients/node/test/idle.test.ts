import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Lease, connect } from "tenure-client";
import { Operator, startRelay, suspend } from "./network.js";
import { LONG, Namespace, PATIENCE, start, startSecured, until } from "./servers.js";

async function awaitExtend(lease: Lease): Promise<void> {
  let least = lease.remainingMs;
  await until(() => {
    lease.signal.throwIfAborted();
    const remaining = lease.remainingMs;
    least = Math.min(least, remaining);
    return remaining > least;
  });
}

// These tests run one at a time, because they advance the clock.
describe("idle connections", { timeout: 2 * PATIENCE }, () => {
  it("keep-alives share one handshake", async () => {
    await using servers = await startSecured();
    const operator = new Operator(servers);
    await using client = await connect(operator.options);
    // The first extend follows more than 10 s of silence.
    const lease = await client.lock("a", { ttlMs: 36_000 });
    const before = await operator.handshakes();
    await awaitExtend(lease);
    await lease.setValue("b");
    assert.deepEqual(await operator.handshakes(), before);
  });

  it("a dropped connection costs no lease and no certainty", async (context) => {
    await using servers = await start(1);
    const { options } = new Namespace(servers);
    await using other = await connect(options);
    await other.lock("taken", LONG);
    const nat = await startRelay(context, "127.0.0.1", servers);
    await using client = await connect({ ...options, endpoints: `127.0.0.1:${nat.port}` });
    const lease = await client.lock("a", { ttlMs: 120_000 });

    nat.drop();
    suspend(9_000);
    assert.equal(await client.tryLock("taken"), null);

    nat.drop();
    suspend(36_000);
    await awaitExtend(lease);
  });
});
