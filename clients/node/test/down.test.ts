// A service that starts or stops while its cluster is unreachable.

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { connect, open } from "tenure-client";
import { fakeMember, startRelay, suspend } from "./network.js";
import { LONG, PATIENCE, start, until } from "./servers.js";

// These tests run one at a time, because they advance the clock.
describe("an unreachable cluster", () => {
  it("causes one warning a minute", { timeout: PATIENCE }, async (context) => {
    const { mock } = context.mock.method(process, "emitWarning", () => {});
    let hellos = 0;
    const port = await fakeMember(context, () => {}, {
      hello: (response) => {
        hellos += 1;
        response.end("{}");
      },
    });
    const client = open({ endpoints: `127.0.0.1:${port}` });
    context.after(() => client.close());
    void client.election("a").lead(() => {});
    // After the first failure, each dial has a hello of its own.
    await until(() => hellos >= 9);
    assert.equal(mock.callCount(), 1);
    const [message, options] = mock.calls[0]!.arguments;
    assert.deepEqual(options, { type: "TenureWarning", code: "TENURE_UNREACHABLE" });
    assert.match(String(message), new RegExp(`:${port}: .*names no cluster`));

    // A second call fails as often, within the same minute.
    void client.election("b").lead(() => {});
    await until(() => hellos >= 19);
    assert.equal(mock.callCount(), 1);
    suspend(60_000);
    await until(() => mock.callCount() === 2);
  });

  it("does not end the wait of onceFor after connect", { timeout: PATIENCE }, async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    let checks = 0;
    const port = await fakeMember(context, (_, response) => {
      checks += 1;
      response.destroy();
    });
    const client = await connect({ endpoints: `127.0.0.1:${port}`, requestTimeoutMs: PATIENCE });
    context.after(() => client.close());
    let hasEnded = false;
    client.onceFor("a", { key: "k" }, () => {}).catch(() => (hasEnded = true));
    await until(() => checks > 0);
    suspend(2 * PATIENCE);
    const before = checks;
    await until(() => hasEnded || checks > before + 1);
    assert(!hasEnded);
  });

  for (const trigger of ["signal", "close"]) {
    it(
      `delays a shutdown by ${trigger} for one timeout`,
      { timeout: PATIENCE },
      async (context) => {
        context.mock.method(process, "emitWarning", () => {});
        await using servers = await start(1);
        const relay = await startRelay(context, "127.0.0.1", servers);
        // The first timeout passes in a simulated suspend. A second one would outlast the test.
        const requestTimeoutMs = 2 * PATIENCE;
        const client = await connect({ endpoints: `127.0.0.1:${relay.port}`, requestTimeoutMs });
        const shutdown = new AbortController();
        const election = client.election("a");
        const result = election.lead({ ...LONG, signal: shutdown.signal }, ({ signal }) =>
          once(signal, "abort"),
        );
        await until(() => election.health().leading);
        relay.close();
        relay.cut();
        if (trigger === "signal") shutdown.abort();
        else void client.close();
        await setImmediate(); // The release begins in a microtask.
        suspend(requestTimeoutMs);
        await result;
        await client.close();
      },
    );
  }
});
