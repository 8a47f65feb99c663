// The test kit with TENURE_TEST_SERVER. These tests change the environment, and run one at a time.

import assert from "node:assert/strict";
import { after, beforeEach, describe, it } from "node:test";
import { UsageError, open } from "tenure-client";
import { startServer } from "tenure-client/testing";
import { fakeMember } from "./network.js";
import { BINARY, LONG, Namespace, PATIENCE, start } from "./servers.js";

const shared = await start(1);
const endpoint = String(new Namespace(shared).options.endpoints);
const PATIENT = { requestTimeoutMs: PATIENCE };

describe("an attached kit", { timeout: PATIENCE }, () => {
  after(() => shared[Symbol.asyncDispose]());
  beforeEach(() => {
    process.env.TENURE_TEST_SERVER = ` ws://${endpoint}/ `;
    process.env.TENURE_BIN = "missing";
  });

  it("has a namespace of its own, and leaves the server running", async () => {
    await using first = await startServer(PATIENT);
    assert.equal(first.endpoint, endpoint);
    assert.match(first.namespace, /^test-[0-9a-f]{16}$/);
    await first.client.lock("job", LONG);
    {
      await using second = await startServer(PATIENT);
      second.setEnv();
      await using program = open(PATIENT);
      assert(await program.tryLock("job", LONG));
      await second.lose("job");
      assert.throws(() => second.stop(), /unset TENURE_TEST_SERVER/);
      second.resume();
    }
    assert.equal(process.env.TENURE_NAMESPACE, undefined);
    assert((await first.client.get("job")).held);
  });

  it("keeps clients from the shell's cluster and namespace", async (context) => {
    const port = await fakeMember(context, (_, response) => response.end("{}"));
    for (const shell of [`127.0.0.1:${port}`, endpoint]) {
      process.env.TENURE_ENDPOINTS = shell;
      await using program = open(PATIENT);
      await using kit = await startServer(PATIENT);
      await (await startServer(PATIENT)).close();
      kit.setEnv();
      await assert.rejects(program.get("job"), UsageError);
      await using named = open({ ...PATIENT, namespace: "named" });
      await named.get("job");
    }
  });

  it("reports an unusable value", async () => {
    for (const [value, fault] of Object.entries({
      [`${endpoint}/wrong`]: 'is "VALUE", but',
      [`https://${endpoint}`]: 'is "VALUE": give',
      [`${endpoint},${endpoint}`]: 'is "VALUE": give',
      [`me:secret@${endpoint}`]: "contains a credential: give",
    })) {
      process.env.TENURE_TEST_SERVER = value;
      const message = new RegExp(`TENURE_TEST_SERVER ${fault.replace("VALUE", value)}`);
      await assert.rejects(startServer({ requestTimeoutMs: 200 }), message);
    }
  });

  it("starts a server if the value is blank", async () => {
    Object.assign(process.env, { TENURE_TEST_SERVER: " ", TENURE_BIN: BINARY });
    await using kit = await startServer(PATIENT);
    assert.equal(kit.namespace, "default");
  });
});
