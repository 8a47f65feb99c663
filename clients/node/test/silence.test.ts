// Silent addresses and streams, with fake members.

import assert from "node:assert/strict";
import dns from "node:dns/promises";
import type { RequestListener } from "node:http";
import os from "node:os";
import { describe, it } from "node:test";
import { type Client, connect } from "tenure-client";
import { fakeMember } from "./network.js";
import { PATIENCE, until } from "./servers.js";

function connectTo(endpoints: string): Promise<Client> {
  return connect({ endpoints, requestTimeoutMs: PATIENCE });
}

// These tests run one at a time, because they replace the resolver and the clock.
describe("silence", () => {
  it("a timeout avoids the address of its own attempt", async (context) => {
    let hangs = 0;
    const port = await fakeMember(context, (_, response) => response.end("{}"));
    const faulty: RequestListener = (request, response) => {
      if (request.url?.includes("hang")) hangs += 1;
      else response.writeHead(502).end();
    };
    await fakeMember(context, faulty, { host: "127.0.0.2", port });
    const addresses = ["127.0.0.2", "127.0.0.1"].map((address) => ({ address, family: 4 }));
    context.mock.method(dns, "lookup", () => Promise.resolve(addresses));
    // On a busy machine, the live address can time out too. The test then starts again.
    await until(async () => {
      hangs = 0;
      await using client = await connectTo(`localhost:${port}`);
      let hasEnded = false;
      const slow = client.get("hang").finally(() => (hasEnded = true));
      await until(() => hangs > 0 || hasEnded);
      await client.get("fail"); // This call makes the newest connection, to the live address.
      await slow;
      return hangs === 1;
    });
  });

  it("a buffered watch fails although its streams are closed", async (context) => {
    let uptime = os.uptime();
    context.mock.method(os, "uptime", () => uptime);
    let streams = 0;
    const port = await fakeMember(context, (_, response) => {
      response.flushHeaders();
      // If the client has not read the head by then, it only needs more streams.
      setTimeout(() => {
        uptime += 19;
        if (++streams % 2 === 0) response.end();
        else response.destroy();
      }, 100);
    });
    await using client = await connectTo(`127.0.0.1:${port}`);
    const events = client.watch({ after: 0n, signal: AbortSignal.timeout(PATIENCE) });
    await assert.rejects(events.next(), { name: "UnavailableError", message: /buffering/ });
  });

  it("a watch warns of short empty streams, and resumes promptly", async (context) => {
    let streams = 0;
    const port = await fakeMember(context, (_, response) => {
      streams += 1;
      response.end();
    });
    const { mock } = context.mock.method(process, "emitWarning", () => {});
    await using client = await connectTo(`127.0.0.1:${port}`);
    const events = client.watch({ after: 0n });
    events.next().catch(() => {});
    // With a growing backoff, 30 streams would take longer than `until` waits.
    await until(() => mock.callCount() > 0 && streams >= 30);
    assert.match(String(mock.calls[0]?.arguments[0]), /a watch is interrupted/);
  });
});
