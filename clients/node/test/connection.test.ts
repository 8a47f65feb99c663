import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import dns from "node:dns/promises";
import { once } from "node:events";
import { chmod, readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { after, describe, it } from "node:test";
import { inspect, promisify } from "node:util";
import {
  type ConnectOptions,
  LeaseLostError,
  UnavailableError,
  UsageError,
  connect,
} from "tenure-client";
import { LONG, Namespace, PATIENCE, start, startSecured, testsOn } from "./servers.js";

const shared = await start(1);
const own = shared.members[0].clients;

// These tests run one at a time, because they block the event loop or change the environment.
describe("connections", { timeout: 3 * PATIENCE }, () => {
  after(() => shared[Symbol.asyncDispose]());

  testsOn(shared)("signals show a loss before any timer has run", async (client) => {
    const { signal } = await client.lock("a", { ttlMs: 2000 });
    const group = await client.lockAll(["b", "c"], { ttlMs: 2000 });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
    assert.throws(() => signal.throwIfAborted(), LeaseLostError);
    assert(group.signal.aborted);
  });

  it("holder, waiter and observer survive their member", async () => {
    await using servers = await start(3);
    const namespace = new Namespace(servers);
    await using client = await connect(namespace.options);
    const lease = await client.lock("a", LONG);
    const waiter = client.lock("a", LONG);
    const leaders = client.election("a").observe();
    await leaders.next();
    const change = leaders.next();
    await namespace.awaitWaiters("a", 1);

    process.kill(servers.members[0].pid, "SIGKILL");
    await lease.setValue("alive");
    assert.equal((await change).value?.value, "alive");
    await lease.release();
    assert((await waiter).held);
  });

  it("a name's silent address is passed", async (context) => {
    const port = Number(own.split(":")[1]);
    const frozen = createServer((socket) => socket.unref()).listen(port, "127.0.0.2");
    context.after(() => frozen.close());
    await once(frozen, "listening");
    const addresses = ["127.0.0.2", "127.0.0.1"].map((address) => ({ address, family: 4 }));
    const lookup = context.mock.method(dns, "lookup", () => Promise.resolve(addresses));
    const accepted = once(frozen, "connection");
    await using client = await connect({
      endpoints: `localhost:${port}`,
      requestTimeoutMs: PATIENCE,
    });
    await client.get("a");
    assert(lookup.mock.callCount() > 0);
    await accepted;
  });

  it("a lease is lost when the cluster is silent", async () => {
    await using servers = await start(1);
    const { pid } = servers.members[0];
    await using client = await connect(new Namespace(servers).options);
    const { signal } = await client.lock("a", { ttlMs: 3000 });
    process.kill(pid, "SIGSTOP");
    try {
      await once(signal, "abort");
      assert.throws(() => signal.throwIfAborted(), { why: "unheard" });
    } finally {
      process.kill(pid, "SIGCONT");
    }
  });

  it("an unanswered claim does not keep the process alive", async () => {
    await using servers = await start(1);
    const { clients, pid } = servers.members[0];
    const program = `
      import { connect } from "tenure-client";
      const client = await connect({ endpoints: "${clients}" });
      process.kill(${pid}, "SIGSTOP");
      await client.tryLock("a").catch((error) => console.log(error.name));`;
    try {
      const args = ["--input-type=module", "--eval", program];
      const options = { cwd: new URL(".", import.meta.url), timeout: PATIENCE };
      const { stdout } = await promisify(execFile)(process.execPath, args, options);
      assert.equal(stdout, "UnknownOutcomeError\n");
    } finally {
      process.kill(pid, "SIGCONT");
    }
  });

  it("bad options are rejected without their secrets", async () => {
    for (const options of [
      { endpoints: `ftp://${own}` },
      { endpoints: `${own}00000` },
      { endpoints: `user:s3cret@${own}` },
      { endpoints: `https://${own}` },
      { endpoints: `https://${own}`, caFile: "-----BEGIN s3cret" },
      { endpoints: own, caFile: "ca.crt" },
      { endpoints: own, credential: "s3cret word" },
      // 0.0.0.0 would reach the test's server, but is not a loopback address.
      { endpoints: own.replace("127.0.0.1", "0.0.0.0"), credential: "tenure-token-s3cret" },
    ]) {
      await assert.rejects(
        connect(options),
        (error) => error instanceof UsageError && !inspect(error).includes("s3cret"),
      );
    }
  });

  it("the namespace comes from the environment", async (context) => {
    context.after(() => delete process.env.TENURE_NAMESPACE);
    const explicit = new Namespace(shared).options;
    const implicit = { ...explicit, namespace: undefined };
    const namespaceOf = async (options: ConnectOptions): Promise<string> => {
      await using client = await connect(options);
      return (await client.get("a")).namespace;
    };
    assert.equal(await namespaceOf(implicit), "default");
    for (const value of ["a b", "a.b/..c", "é".repeat(32)]) {
      process.env.TENURE_NAMESPACE = value;
      assert.equal(await namespaceOf(implicit), value);
      assert.equal(await namespaceOf(explicit), explicit.namespace);
    }
    for (const value of [
      "",
      " a",
      "a\u00a0",
      "a\nb",
      "a\u200bb",
      "a/..",
      "é".repeat(33),
      "\ufffd",
    ]) {
      process.env.TENURE_NAMESPACE = value;
      await assert.rejects(connect(implicit), UsageError);
      assert.equal(await namespaceOf(explicit), explicit.namespace);
    }
  });

  it("credentials work over TLS", async (context) => {
    await using servers = await startSecured();
    const file = (name: string): string => `${servers.folder}/${name}`;
    const edited = async (name: string): Promise<string> => {
      const text = (await readFile(file(name), "utf8")).replaceAll("\n", "\r\n");
      await writeFile(file(`${name}.edited`), `\ufeff${text}\r\n`, { mode: 0o600 });
      return file(`${name}.edited`);
    };
    const use = async (options?: ConnectOptions): Promise<void> => {
      await using client = await connect({ requestTimeoutMs: PATIENCE, ...options });
      await client.withLock("a", () => {});
    };
    const { env } = process;
    context.after(() => (process.env = env));
    process.env = {
      TENURE_ENDPOINTS: `https://${servers.members[0].clients}`,
      TENURE_CA: await edited("ca/client.crt"),
      TENURE_TOKEN: "41",
    };
    await assert.rejects(use(), { code: "unauthenticated" });
    await use({
      certFile: file("operator/admin.crt"),
      keyFile: await edited("operator/admin.key"),
    });

    process.env.TENURE_TOKEN_FILE = await edited("operator/admin.token");
    await use();
    await assert.rejects(
      use({ caFile: file("ca/peer.crt"), requestTimeoutMs: 1000 }),
      UnavailableError,
    );
    await chmod(process.env.TENURE_TOKEN_FILE, 0o640);
    await use();
    await chmod(process.env.TENURE_TOKEN_FILE, 0o664);
    await assert.rejects(use(), UsageError);
  });
});
