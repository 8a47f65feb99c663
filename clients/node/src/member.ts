import http from "node:http";
import type net from "node:net";
import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { now } from "./clock.js";
import type { TlsSource } from "./credentials.js";
import { Dialer } from "./dial.js";
import { UnavailableError, errorFor, problemOf } from "./errors.js";
import {
  HEARTBEAT_INTERVAL,
  IDLE_TIMEOUT,
  RESPONSE_MAX,
  STALE_AFTER,
  TCP_PROBE_AFTER,
} from "./limits.js";
import { Scope } from "./scope.js";
import { type Schemas, decode, encode } from "./wire.js";

export interface Endpoint {
  text: string;
  host: string;
  port: number;
  /** Empty, or a path such as `/tenure`, which precedes the path of each request. */
  prefix: string;
  usesTls: boolean;
}

/** Records which address of a host a request uses. */
export interface Remote {
  /** Undefined if the request has no connection. */
  address?: string;
}

interface HttpRequest {
  path: string;
  /** Absent for a GET. */
  body?: object;
  clusterId?: string;
  signal: AbortSignal;
  remote: Remote;
  /** The request may use a stale connection. */
  isKeepAlive?: boolean;
  /** How long the member may delay an extend. */
  delayMax?: number;
  /** Called before the first byte is sent. */
  onConnection?: (socket: net.Socket) => void;
}

export type ClusterIdentity = Pick<Schemas["Welcome"], "cluster" | "predecessors" | "holder">;

/** Sends HTTP requests to one endpoint. It throws a TenureError only for an error response. */
export class Member {
  readonly dialer: Dialer;
  readonly #agent = new http.Agent({
    keepAlive: true,
    keepAliveMsecs: TCP_PROBE_AFTER,
    timeout: IDLE_TIMEOUT,
    maxFreeSockets: 64,
  });
  /** When each connection last became idle. */
  readonly #idleSince = new WeakMap<net.Socket, number>();
  readonly #token: string | undefined;

  constructor(
    readonly endpoint: Endpoint,
    token?: string,
    tlsSource?: TlsSource,
  ) {
    this.#token = token;
    const dialer = (this.dialer = new Dialer(endpoint.host, endpoint.port, tlsSource));
    this.#agent.on("free", (socket: net.Socket) => this.#idleSince.set(socket, now()));
    // The HTTP agent gets only connected sockets, so a request without a socket has sent nothing.
    Object.assign(this.#agent, {
      createConnection(_: unknown, done: (error: unknown, socket?: net.Socket) => void): void {
        dialer.dial().then((socket) => done(null, socket), done);
      },
    });
  }

  /** Returns the body of a successful response. */
  async open({
    path,
    body,
    clusterId,
    signal,
    remote,
    isKeepAlive,
    delayMax,
    onConnection,
  }: HttpRequest): Promise<AsyncIterable<string>> {
    signal.throwIfAborted();
    remote.address = undefined;
    const { host, port, prefix } = this.endpoint;
    const headers: http.OutgoingHttpHeaders = { "user-agent": "tenure-node" };
    if (body) headers["content-type"] = "application/json";
    if (path === "/v1/acquire") headers["tenure-heartbeat"] = HEARTBEAT_INTERVAL;
    if (delayMax) headers["tenure-patience-ms"] = delayMax;
    if (this.#token) headers.authorization = `Bearer ${this.#token}`;
    // The agent reconnects unnoticed, and another cluster may have taken over the address.
    if (clusterId) headers["tenure-cluster"] = clusterId;
    if (!isKeepAlive) this.closeIdleConnections(now() - STALE_AFTER);
    const request = http.request({
      agent: this.#agent,
      host,
      port,
      path: prefix + path,
      headers,
      method: body ? "POST" : "GET",
    });
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      let incoming: http.IncomingMessage | undefined;
      const abort = (): void => {
        // After a complete response, the socket is reused.
        if (!incoming?.readableEnded) request.destroy();
        reject(new Error("no response in time"));
      };
      signal.addEventListener("abort", abort);
      request.on("close", () => signal.removeEventListener("abort", abort));
      request.on("socket", (socket) => {
        remote.address = socket.remoteAddress;
        onConnection?.(socket);
      });
      request.on("response", (message) => resolve((incoming = message)));
      request.on("error", reject).end(body && encode(body));
    });
    response.setEncoding("utf8");
    if (response.statusCode === 200) return response;
    if (response.statusCode === 204 && path === "/v1/report") {
      await finished(response.resume()); // This frees the connection.
      return Readable.from(["{}"]);
    }
    const failure = await readJson<Partial<Schemas["ErrorBody"]>>(response).catch(() => undefined);
    if (typeof failure?.error?.code !== "string") {
      throw new Error(
        `HTTP status ${response.statusCode} without a Tenure error: check the port, scheme and path`,
      );
    }
    throw response.statusCode === 421
      ? new UnavailableError("another cluster has taken over the address")
      : errorFor(failure.error);
  }

  async exchange<T>(request: HttpRequest): Promise<T> {
    const body = await readJson<Partial<Schemas["ErrorBody"]> | null>(await this.open(request));
    // After a heartbeat, an error has status 200 too.
    if (request.path === "/v1/acquire" && typeof body?.error?.code === "string")
      throw errorFor(body.error);
    return body as T;
  }

  async hello(timeoutMs: number, signal: AbortSignal, remote: Remote): Promise<ClusterIdentity> {
    using scope = new Scope(signal);
    using timer = scope.limit(timeoutMs);
    try {
      return await this.exchange({ path: "/v1/hello", signal: scope.signal, remote });
    } catch (error) {
      if (problemOf(error)?.code !== "not_found") throw error;
      // Servers without this path report their cluster in the list of members.
      return await this.exchange({ path: "/v1/members?stale=true", signal: scope.signal, remote });
    }
  }

  /** Closes the connections that have been idle since `instant` or earlier; by default, all. */
  closeIdleConnections(instant = Infinity): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) {
      if (socket && (this.#idleSince.get(socket) ?? -Infinity) <= instant) socket.destroy();
    }
  }
}

async function readJson<T>(body: AsyncIterable<string>): Promise<T> {
  let text = "";
  for await (const chunk of body) {
    text += chunk;
    if (text.length > RESPONSE_MAX) throw new Error("the response is larger than 16 MiB");
  }
  return decode(text) as T;
}
