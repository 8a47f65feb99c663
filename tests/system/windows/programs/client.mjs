// The tests that the Windows build of Node.js runs.

import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "tenure-client";
import { startServer } from "tenure-client/testing";

const ttlMs = 6000;
assert.equal(process.platform, "win32");

test("a lease is extended, lost and released", async (context) => {
  const server = await startServer();
  context.after(server.close);
  server.setEnv();
  const client = await connect();
  context.after(() => client.close());
  await client.withLock("job", async () => assert((await server.client.get("job")).held));
  const lease = await client.tryLock("job", { ttlMs });
  await sleep(ttlMs + 500, null, { signal: lease.signal });
  await Promise.all([once(lease.signal, "abort"), server.lose("job")]);
});

test("a blocked holder stops by its own clock", async (context) => {
  const client = await connect();
  context.after(() => client.close());
  const lease = await client.lock("blocked", { ttlMs });
  assert(lease.held);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ttlMs);
  assert(!lease.held);
});

test("a file named like the random device causes no shared grant", async (context) => {
  fs.mkdirSync("C:/dev", { recursive: true });
  fs.writeFileSync("C:/dev/urandom", "constant");
  const client = await connect();
  context.after(() => client.close());
  await client.lock("random");
  assert.equal(await client.tryLock("random"), null);
});

test("a client certificate is accepted", async (context) => {
  delete process.env.TENURE_TOKEN_FILE;
  const client = await connect({ certFile: process.env.CERT_FILE, keyFile: process.env.KEY_FILE });
  context.after(() => client.close());
  await client.lock("certificate");
});

test("the kit asks for a shared server", async () => {
  delete process.env.TENURE_TEST_SERVER;
  await assert.rejects(startServer(), /container, and set TENURE_TEST_SERVER/);
});
