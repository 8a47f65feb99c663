// The forms of HTTP that members and proxies send.

import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { type TestContext, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { type Client, open } from "tenure-client";
import { fakeMember } from "./network.js";
import { PATIENCE, until } from "./servers.js";

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;
const BODY = '{"name":"é"}';
const SIZED = `Content-Length: 13\r\n\r\n${BODY}`;

async function clientOf(
  context: TestContext,
  respond: (socket: Socket) => unknown,
): Promise<Client> {
  const port = await fakeMember(context, ({ socket }) => void respond(socket));
  const client = open({ endpoints: `127.0.0.1:${port}`, requestTimeoutMs: PATIENCE });
  context.after(() => client.close());
  return client;
}

describe("HTTP", { timeout: PATIENCE }, () => {
  for (const [form, text] of Object.entries({
    "a length": OK + SIZED,
    "an interim status": `HTTP/1.1 103 Early Hints\r\n\r\n${OK}${SIZED}`,
    "chunks and a trailer": `${CHUNKED}1;a=b\r\n{\r\nC\r\n${BODY.slice(1)}\r\n0\r\nA: b\r\n\r\n`,
    "no length": `HTTP/1.0 200 OK\r\n\r\n${BODY}`,
  })) {
    it(`a response with ${form} may arrive byte by byte`, async (context) => {
      const client = await clientOf(context, async (socket) => {
        for (const byte of Buffer.from(text)) await setImmediate(socket.write(Buffer.of(byte)));
        socket.end();
      });
      assert.equal((await client.get("a")).name, "é");
    });
  }

  for (const [fault, text] of Object.entries({
    "a short body": `${OK}Content-Length: 14\r\n\r\n${BODY}`,
    "two lengths": `${OK}Content-Length: 2\r\n${SIZED}`,
    "no last chunk": `${CHUNKED}d\r\n${BODY}\r\n`,
    "an overlong chunk": `${CHUNKED}d\r\n${BODY} \r\n0\r\n\r\n`,
    "an oversized head": `${OK}A: ${"b".repeat(300_000)}\r\n${SIZED}`,
    "another protocol": `RTSP/1.0 200 OK\r\n${SIZED}`,
  })) {
    it(`a response with ${fault} is no answer`, async (context) => {
      const responses = [text];
      const client = await clientOf(context, (socket) =>
        socket.end(responses.pop() ?? `${OK}\r\n{}`),
      );
      assert.deepEqual(await client.get("a"), {});
    });
  }

  for (const [cause, text] of Object.entries({
    "Connection: close": `${OK}Connection: Close\r\n${SIZED}`,
    "the peer's idle timeout": `${OK}Keep-Alive: timeout=2\r\n${SIZED}`,
    "unrequested data": `${OK}${SIZED}HTTP/1.1 408 Request Timeout\r\n\r\n`,
  })) {
    it(`${cause} ends the connection`, async (context) => {
      let isClosed = false;
      const client = await clientOf(context, (socket) =>
        socket.on("end", () => (isClosed = true)).write(text),
      );
      assert.equal((await client.get("a")).name, "é");
      await until(() => isClosed);
    });
  }

  it("a body may exceed the buffer", async (context) => {
    const name = "é".repeat(500_000);
    const client = await clientOf(context, (socket) => socket.end(`${OK}\r\n{"name":"${name}"}`));
    assert.equal((await client.get("a")).name, name);
  });
});
