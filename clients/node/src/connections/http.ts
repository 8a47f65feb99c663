// HTTP/1.1 (RFC 9112) on a socket, one request at a time.
//
// The client does not use `node:http`, because it could not choose the socket there. global-agent,
// nock, msw and Bun all replace or ignore a request's agent, and with it TLS. The client must also
// know whether a failed request has sent anything.

import type net from "node:net";
import { StringDecoder } from "node:string_decoder";
import type { SecureContext } from "node:tls";
import { type Signal, onAbort } from "../runtime/abort.js";
import { now } from "../runtime/clock.js";
import { BUFFER_MAX, IDLE_TIMEOUT, TCP_PROBE_AFTER } from "../runtime/limits.js";

export type Headers = Record<string, string | number>;

export interface Response {
  status: number;
  /** The connection is busy until the caller has read this to its end, or aborts the request. */
  body: AsyncIterable<string>;
}

/** The pool of a connection. */
export interface Owner {
  heardAt: number;
  /** Takes an idle connection, and returns how long it may stay idle. */
  keep(connection: Connection): number;
  remove(connection: Connection): void;
}

interface Head {
  status: number;
  /** Names and values are in lower case. */
  fields: Map<string, string>;
}

/** Without a body, the request is a GET. */
export function formatRequest(path: string, headers: Headers, body = ""): string {
  const lines = [`${body ? "POST" : "GET"} ${path} HTTP/1.1`];
  for (const [name, value] of Object.entries(headers)) lines.push(`${name}: ${value}`);
  if (body) lines.push(`content-length: ${Buffer.byteLength(body)}`);
  if (lines.some((line) => /[^ -~]/.test(line)))
    throw new Error("a header of the request is not printable ASCII");
  return `${lines.join("\r\n")}\r\n\r\n${body}`;
}

export class Connection {
  /** When the connection last became idle. */
  idleSince = 0;
  /** Whether a response has arrived, other than the 503 of a member that may be full. */
  hasAnswered = false;
  /** Whether the connection has carried more than background requests. */
  hasServedCall = false;
  #isIdle = false;
  /** Received, but not yet parsed. */
  #buffer: Buffer = Buffer.alloc(0);
  /** Resumes the parser. */
  #wake: (() => void) | undefined;

  constructor(
    readonly socket: net.Socket,
    readonly secureContext: SecureContext | undefined,
    private readonly pool: Owner,
  ) {
    socket.setKeepAlive(true, TCP_PROBE_AFTER);
    socket.on("data", (data: Buffer) => this.#receive(data));
    socket.on("timeout", () => socket.destroy());
    socket.on("end", () => socket.destroy());
    socket.on("close", () => {
      pool.remove(this);
      this.#wake?.();
    });
  }

  /** Keeps the connection for another request, or closes it. */
  rest(timeout = IDLE_TIMEOUT): void {
    const { socket, pool } = this;
    if (timeout <= 0 || this.#buffer.length > 0) socket.destroy();
    if (socket.destroyed) return;
    this.idleSince = now();
    this.#isIdle = true;
    const limit = Math.min(timeout, pool.keep(this));
    if (limit > 0) socket.unref().setTimeout(limit).resume();
    else socket.destroy();
  }

  /** Sends a formatted request. Until the response is complete, `signal` closes the connection. */
  async send(request: string, signal: Signal): Promise<Response> {
    const { socket } = this;
    const listener = onAbort(signal, () => {
      this.#buffer = Buffer.alloc(0);
      socket.destroy(new Error("no response in time"));
    });
    const finish = (): void => {
      listener[Symbol.dispose]();
      if (!this.#isIdle) socket.destroy();
    };
    this.#isIdle = false;
    try {
      signal.throwIfAborted();
      socket.setTimeout(0).write(request);
      let head = await this.#readHead();
      while (head.status < 200) head = await this.#readHead();
      return { status: head.status, body: this.#readText(head, finish) };
    } catch (error) {
      finish();
      throw error;
    }
  }

  #receive(data: Buffer): void {
    // Unrequested data, such as a proxy's 408, must not become the next request's response.
    if (this.#isIdle) this.socket.destroy();
    this.pool.heardAt = now();
    this.#buffer = Buffer.concat([this.#buffer, data]);
    if (this.#buffer.length > BUFFER_MAX) this.socket.pause();
    this.#wake?.();
  }

  async #readHead(): Promise<Head> {
    const [start = "", ...lines] = (await this.#readUntil("\r\n\r\n")).toLowerCase().split("\r\n");
    const [, version, status] = /^http\/(1\.[01]) (\d{3})\b/.exec(start) ?? [];
    if (!status) throw malformed();
    const fields = new Map(version === "1.0" ? [["connection", "close"]] : []);
    for (const line of lines) {
      const [, name, value = ""] = /^([^\s:]+):(.*)$/.exec(line) ?? [];
      if (!name) throw malformed();
      fields.set(name, fields.has(name) ? `${fields.get(name)},${value}` : value.trim());
    }
    return { status: Number(status), fields };
  }

  async *#readText({ status, fields }: Head, finish: () => void): AsyncGenerator<string> {
    try {
      const length = status === 204 || status === 304 ? "0" : fields.get("content-length");
      if (length !== undefined && !/^\d{1,15}$/.test(length)) throw malformed();
      const isChunked = status !== 204 && fields.has("transfer-encoding");
      const body = isChunked ? this.#readChunks() : this.#readBytes(Number(length ?? Infinity));
      const decoder = new StringDecoder();
      for await (const data of body) yield decoder.write(data);
      this.hasAnswered ||= status !== 503;
      // A member soon closes a connection beyond its limit.
      this.rest(this.hasAnswered ? idleTimeoutOf(fields) : 0);
    } finally {
      finish();
    }
  }

  async *#readChunks(): AsyncGenerator<Buffer> {
    for (;;) {
      const line = await this.#readUntil("\r\n");
      if (!/^[\da-f]{1,16}\s*(;|$)/i.test(line)) throw malformed();
      const size = parseInt(line, 16);
      if (size === 0) break;
      yield* this.#readBytes(size);
      if (await this.#readUntil("\r\n")) throw malformed();
    }
    while (await this.#readUntil("\r\n")) continue; // Skips the trailer fields.
  }

  /** A `count` of Infinity reads until the peer closes the connection. */
  async *#readBytes(count: number): AsyncGenerator<Buffer> {
    while (count > 0) {
      const data = this.#take(count);
      count -= data.length;
      if (data.length > 0) yield data;
      else if (count === Infinity && this.socket.readableEnded) return;
      else await this.#awaitData();
    }
  }

  /** Consumes the delimiter, and returns the text before it. */
  async #readUntil(delimiter: string): Promise<string> {
    for (;;) {
      const end = this.#buffer.indexOf(delimiter);
      if (end >= 0) return this.#take(end + delimiter.length).toString("latin1", 0, end);
      if (this.#buffer.length > BUFFER_MAX) throw malformed();
      await this.#awaitData();
    }
  }

  #take(count: number): Buffer {
    const data = this.#buffer.subarray(0, count);
    this.#buffer = this.#buffer.subarray(data.length);
    return data;
  }

  async #awaitData(): Promise<void> {
    const { socket } = this;
    if (socket.destroyed)
      throw socket.errored ?? new Error("the connection closed without a complete HTTP response");
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      socket.resume();
    });
  }
}

/** How long the connection may stay idle after a response. It must close before the peer does. */
function idleTimeoutOf(fields: Head["fields"]): number {
  if (fields.get("connection")?.includes("close")) return 0;
  const seconds = /timeout=(\d+)/.exec(fields.get("keep-alive") ?? "")?.[1] ?? Infinity;
  return Math.min((Number(seconds) - 1) * 1000, IDLE_TIMEOUT);
}

function malformed(): Error {
  return new Error("the response is not valid HTTP/1.1: check the port and scheme");
}
