import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import tls from "node:tls";
import type { TlsSource } from "./credentials.js";
import { UnavailableError, errorFor, problemOf } from "./errors.js";
import { CONNECT_TIMEOUT, IDLE_TIMEOUT, RESPONSE_MAX } from "./limits.js";
import { Scope } from "./scope.js";
import { type Schemas, decode, encode } from "./wire.js";

export interface Endpoint {
  text: string;
  host: string;
  port: number;
  usesTls: boolean;
}

interface HttpRequest {
  path: string;
  /** Absent for a GET. */
  body?: object;
  clusterId?: string;
  signal: AbortSignal;
  /** Called before the first byte is sent. */
  onConnection?: (socket: net.Socket) => void;
}

export type ClusterIdentity = Pick<Schemas["Welcome"], "cluster" | "predecessors">;

/** Sends HTTP requests to one endpoint. It throws a TenureError only for an error response. */
export class Member {
  readonly #agent = new http.Agent({ keepAlive: true, timeout: IDLE_TIMEOUT, maxFreeSockets: 64 });
  readonly #token: string | undefined;

  constructor(
    readonly endpoint: Endpoint,
    token?: string,
    tlsSource?: TlsSource,
  ) {
    this.#token = token;
    // The HTTP agent gets only connected sockets, so a request without a socket has sent nothing.
    Object.assign(this.#agent, {
      createConnection(_: unknown, done: (error: unknown, socket?: net.Socket) => void): void {
        openSocket(endpoint, tlsSource).then((socket) => done(null, socket), done);
      },
    });
  }

  /** Returns the body of a successful response. */
  async open({
    path,
    body,
    clusterId,
    signal,
    onConnection,
  }: HttpRequest): Promise<AsyncIterable<string>> {
    signal.throwIfAborted();
    const { host, port } = this.endpoint;
    const headers: http.OutgoingHttpHeaders = { "user-agent": "tenure-node" };
    if (body) headers["content-type"] = "application/json";
    if (this.#token) headers.authorization = `Bearer ${this.#token}`;
    // The agent reconnects unnoticed, and another cluster may have taken over the address.
    if (clusterId) headers["tenure-cluster"] = clusterId;
    const request = http.request({
      agent: this.#agent,
      host,
      port,
      path,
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
      request.on("socket", (socket) => onConnection?.(socket));
      request.on("response", (message) => resolve((incoming = message)));
      request.on("error", reject).end(body && encode(body));
    });
    response.setEncoding("utf8");
    if (response.statusCode === 200) return response;
    const failure = await readJson<Partial<Schemas["ErrorBody"]>>(response).catch(() => undefined);
    if (typeof failure?.error?.code !== "string") {
      throw new Error(
        `HTTP status ${response.statusCode} without a Tenure error: check the port and scheme`,
      );
    }
    throw response.statusCode === 421
      ? new UnavailableError(failure.error.message)
      : errorFor(failure.error);
  }

  async exchange<T>(request: HttpRequest): Promise<T> {
    return readJson(await this.open(request));
  }

  async hello(timeoutMs: number, signal: AbortSignal): Promise<ClusterIdentity> {
    using scope = new Scope(signal);
    using timer = scope.limit(timeoutMs);
    try {
      return await this.exchange({ path: "/v1/hello", signal: scope.signal });
    } catch (error) {
      if (problemOf(error)?.code !== "not_found") throw error;
      // Servers without this path report their cluster in the list of members.
      return await this.exchange({ path: "/v1/members?stale=true", signal: scope.signal });
    }
  }

  closeIdleConnections(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }
}

async function openSocket({ host, port }: Endpoint, tlsSource?: TlsSource): Promise<net.Socket> {
  const secureContext = await tlsSource?.();
  const socket = secureContext
    ? tls.connect({ host, port, secureContext, servername: net.isIP(host) ? undefined : host })
    : net.connect({ host, port });
  using timer = setTimeout(
    () => socket.destroy(new Error(`no connection within ${CONNECT_TIMEOUT} ms`)),
    CONNECT_TIMEOUT,
  );
  // Between two requests, an error would be unhandled. A request has a listener of its own.
  socket.on("error", () => {});
  await once(socket, secureContext ? "secureConnect" : "connect");
  return socket.setNoDelay();
}

async function readJson<T>(body: AsyncIterable<string>): Promise<T> {
  let text = "";
  for await (const chunk of body) {
    text += chunk;
    if (text.length > RESPONSE_MAX) throw new Error("the response is larger than 16 MiB");
  }
  return decode(text) as T;
}
