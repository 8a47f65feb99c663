// The calls that all clients share, and the test kit.

import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it } from "node:test";
import {
  LeaseLostError,
  type ScheduledJob,
  type Shard,
  UnavailableError,
  UsageError,
  connect,
  open,
} from "tenure-client";
import { FakeLease, FakeShard, startServer } from "tenure-client/testing";
import { Operator, fakeMember } from "./network.js";
import { BINARY, LONG, PATIENCE, startSecured, tenure, until } from "./servers.js";

process.env.TENURE_BIN = BINARY;
const server = await startServer({ requestTimeoutMs: PATIENCE });
const { client, endpoint } = server;

// These tests run one at a time, because they change the environment or stop the server.
describe("the contract", { timeout: 3 * PATIENCE }, () => {
  after(() => server.close());

  it("the holder comes from the call, the client or the environment", async (context) => {
    context.after(() => delete process.env.TENURE_HOLDER);
    const holderOf = async (ofClient?: string, ofCall?: string): Promise<string> => {
      await using own = open({ endpoints: endpoint, holder: ofClient, requestTimeoutMs: PATIENCE });
      return await own.withLock("holder", { holder: ofCall }, (lease) => lease.holder);
    };
    assert.match(await holderOf(), new RegExp(`:${process.pid}:`));
    process.env.TENURE_HOLDER = "pod";
    assert.deepEqual(
      [await holderOf(), await holderOf("a"), await holderOf("a", "b")],
      ["pod", "a", "b"],
    );
    process.env.TENURE_HOLDER = "";
    await assert.rejects(holderOf(), { name: "UsageError", message: /TENURE_HOLDER/ });
  });

  it("a unit's name is the default holder", async () => {
    await using servers = await startSecured();
    const { endpoints, caFile, certFile, keyFile } = new Operator(servers).options;
    const credential = await tenure(
      ...["token", "create", "db/0", "--role", "unit", "--namespace", "default"],
      ...["--endpoints", endpoints, "--ca", caFile, "--cert", certFile, "--key", keyFile],
    );
    await using unit = open({ endpoints, caFile, credential, requestTimeoutMs: PATIENCE });
    assert.equal((await unit.lock("db")).holder, "db/0");
    await assert.rejects(
      unit.election("other").lead(() => {}),
      { code: "forbidden" },
    );
    await using stranger = open({ endpoints: [endpoints, endpoints], caFile });
    await assert.rejects(
      stranger.election("db").lead(() => {}),
      { code: "unauthenticated" },
    );
  });

  it("an opened client waits for a stopped server", async () => {
    server.stop();
    await using own = open({ endpoints: endpoint, requestTimeoutMs: 200 });
    const calls = [
      own.election("late").lead(LONG, () => {}),
      own.onceFor("late-job", { key: "k" }, () => {}).catch((error: unknown) => error),
    ];
    await assert.rejects(own.get("late"), UnavailableError).finally(() => server.resume());
    await Promise.all(calls);
    assert((await client.get("late-job")).held ?? (await client.get("late-job")).last_end);
  });

  it("a revoke gives notice while the lease is held", async () => {
    const group = await client.lockAll(["revoked", "spared"], LONG);
    const lease = group.get("revoked");
    const notice = once(group.ending, "abort");
    const next = client.lock("revoked", { holder: "next" });
    await until(async () => (await client.queue("revoked")).waiters[0]?.holder === "next");
    assert((await client.revoke("revoked", lease.token)).remaining_ms! > 0);
    await notice;
    assert(lease.ending.aborted && !lease.signal.aborted && !group.get("spared").ending.aborted);
    await group.release();
    assert(group.get("spared").ending.aborted && (await next).held);
    assert.equal((await client.history("revoked")).ends[0]?.end.token, lease.token);
  });

  it("a release can start a cooldown", async () => {
    const lease = await client.lock("cool", LONG);
    await assert.rejects(lease.release({ cooldown: 1 } as never), UsageError);
    await assert.rejects(lease.release({ cooldownMs: -1 }), UsageError);
    await lease.release({ cooldownMs: 3_600_000 });
    await assert.rejects(client.lock("cool"), { code: "cooldown" });
  });

  it("the kit takes a lease away", async () => {
    await assert.rejects(server.lose("lost"), UsageError);
    await using own = await connect({ endpoints: endpoint, requestTimeoutMs: PATIENCE });
    const { signal } = await own.lock("lost", LONG);
    await Promise.all([once(signal, "abort"), server.lose("lost")]);
    assert.throws(() => signal.throwIfAborted(), { why: "revoked" });
  });

  it("the kit serves a program that the environment configures", async (context) => {
    const inherited = {
      TENURE_NAMESPACE: "prod",
      TENURE_CA: "ca.crt",
      TENURE_TOKEN_FILE: "token",
      TENURE_ACCESS_FILE: "missing.json",
    };
    const before = process.env;
    context.after(() => (process.env = before));
    process.env = { ...before, ...inherited };
    {
      await using kit = await startServer({ requestTimeoutMs: PATIENCE });
      kit.setEnv();
      await using program = open({ requestTimeoutMs: PATIENCE });
      const { signal } = await program.lock("job", LONG);
      await assert.rejects(kit.lose("job", { namespace: "default" }), UsageError);
      await Promise.all([once(signal, "abort"), kit.lose("job")]);
      assert.equal((await kit.client.get("job")).last_end?.why, "revoked");
    }
    assert.deepEqual(process.env, { ...before, ...inherited });
  });

  it("the kit allows a local proxy that the test names", async (context) => {
    const port = await fakeMember(context, (_, response) => response.end('{"name":"proxied"}'));
    const before = process.env;
    context.after(() => (process.env = before));
    process.env = { ...before, TENURE_ENDPOINTS: `127.0.0.1:${port}` };
    await using program = open({ requestTimeoutMs: PATIENCE });
    assert.equal((await program.get("job")).name, "proxied");
  });

  it("the kit reports a missing binary", async (context) => {
    context.after(() => (process.env.TENURE_BIN = BINARY));
    process.env.TENURE_BIN = `${BINARY}.missing`;
    await assert.rejects(startServer(), { name: "UsageError", message: /TENURE_BIN/ });
  });

  it("a fake lease is revoked and lost", async () => {
    const lease = new FakeLease();
    lease.revoke();
    assert(lease.ending.aborted && lease.signal.aborted && lease.held);
    await lease.setValue("stopping");
    lease.lose();
    assert(!lease.held);
    await assert.rejects(lease.release(), LeaseLostError);
  });

  it("fakes stand for a shard and for a scheduled run", () => {
    const relay = ({ name, slot }: Shard): string => `${name} ${slot + 1}`;
    assert.equal(relay(new FakeShard({ slot: 3 })), "shards/3 4");
    const report: ScheduledJob = ({ token }, key, at) => `${token} ${key} ${at.getTime()}`;
    assert.equal(report(new FakeLease(), "k", new Date(5)), "1 k 5");
  });
});
