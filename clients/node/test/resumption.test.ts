import assert from "node:assert/strict";
import { copyFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { type Client, UnavailableError, connect } from "tenure-client";
import { Operator, startRelay, suspend } from "./network.js";
import { PATIENCE, startSecured, tenure, until } from "./servers.js";

const HOUR = 3_600_000;

/** Makes a call after so long that it needs a new connection. */
function reconnect(client: Client): Promise<unknown> {
  suspend(9_000);
  return client.get("a");
}

/** Checks that the client cannot reconnect, because of the server's certificate. */
async function expectRejection(client: Client, { mayBeLate = false } = {}): Promise<void> {
  // Each step of the clock ends a pause between attempts, and the last one ends the call.
  const timer = setInterval(() => suspend(PATIENCE / 8), 250);
  try {
    await until(async () => {
      const outcome = await reconnect(client).catch((error: unknown) => error);
      if (!(outcome instanceof UnavailableError)) {
        assert(mayBeLate, "the client has reconnected");
        return false;
      }
      return outcome.message.includes("certificate");
    });
  } finally {
    clearInterval(timer);
  }
}

// These tests run one at a time, because they advance the clock.
describe("session resumption", { timeout: 2 * PATIENCE }, () => {
  it("a session resumes for a day with the same files", async () => {
    await using servers = await startSecured();
    const { folder } = servers;
    const operator = new Operator(servers);
    const own = {
      caFile: `${folder}/own.ca`,
      certFile: `${folder}/own.crt`,
      keyFile: `${folder}/own.key`,
    };
    for (const file of ["caFile", "certFile", "keyFile"] as const)
      await copyFile(operator.options[file], own[file]);
    await using client = await connect({ ...operator.options, ...own });
    const resumes = async (): Promise<boolean> => {
      const before = await operator.handshakes();
      await reconnect(client);
      const { full, resumed } = await operator.handshakes();
      return resumed > before.resumed && full === before.full;
    };
    assert(await resumes());
    suspend(23 * HOUR);
    assert(await resumes());
    suspend(HOUR);
    assert(!(await resumes()));

    await tenure("init", `${folder}/bob`, "--from", folder, "--operator", "bob");
    await copyFile(`${folder}/bob/operator/bob.crt`, own.certFile);
    await copyFile(`${folder}/bob/operator/bob.key`, own.keyFile);
    // On a busy machine, a connection can begin before the client has read the new files.
    await until(async () => !(await resumes()));
    await until(resumes);

    await copyFile(`${folder}/ca/peer.crt`, own.caFile);
    await expectRejection(client, { mayBeLate: true });
  });

  it("a session resumes only at the same host", async (context) => {
    await using servers = await startSecured();
    const operator = new Operator(servers);
    const first = await startRelay(context, "127.0.0.1", servers);
    const second = await startRelay(context, "127.0.0.1", servers);
    const named = await startRelay(context, "127.0.0.1", servers);
    const unnamed = await startRelay(context, "127.0.0.2", servers);
    const endpoints = [
      `https://127.0.0.1:${first.port}`,
      `https://127.0.0.1:${second.port}`,
      `https://localhost:${named.port}`,
      `https://127.0.0.2:${unnamed.port}`,
    ];
    await using client = await connect({ ...operator.options, endpoints });
    const before = await operator.handshakes();
    first.close();
    await reconnect(client);
    assert.equal((await operator.handshakes()).full, before.full);
    second.close();
    await reconnect(client);
    assert((await operator.handshakes()).full > before.full);
    named.close();
    await expectRejection(client);
  });
});
