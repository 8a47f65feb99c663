import type net from "node:net";
import type { SecureContext } from "node:tls";
import { now } from "./clock.js";
import { Connection, type Headers, type Response, formatRequest } from "./connection.js";
import type { TlsSource, TokenSource } from "./credentials.js";
import { Dialer } from "./dial.js";
import { UnavailableError, errorFor, problemOf } from "./errors.js";
import { HEARTBEAT_INTERVAL, RESPONSE_MAX, STALE_AFTER, TOKEN_AGE_MAX } from "./limits.js";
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

/** Records which address of a host a request uses, and which credentials. */
export interface Remote {
  /** Undefined if the request has no connection. */
  address?: string;
  token?: string;
  secureContext?: SecureContext;
}

/** The member has refused a credential whose file now has another one. A retry needs no pause. */
export class OutdatedCredential extends UnavailableError {}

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

export type ClusterIdentity = Pick<
  Schemas["Welcome"],
  "cluster" | "predecessors" | "holder" | "cluster_version"
>;

/** Sends HTTP requests to one endpoint. It throws a TenureError only for an error response. */
export class Member {
  readonly dialer: Dialer;
  /** The idle connections, oldest first. */
  readonly #idle = new Set<Connection>();
  readonly #token: TokenSource | undefined;

  constructor(
    readonly endpoint: Endpoint,
    token?: TokenSource,
    private readonly tls?: TlsSource,
  ) {
    this.#token = token;
    this.dialer = new Dialer(endpoint.host, endpoint.port, tls);
  }

  /** Returns the body of a successful response. */
  async open(request: HttpRequest): Promise<AsyncIterable<string>> {
    const { status, body } = await this.#send(request);
    if (status === 200 || (status === 204 && request.path === "/v1/report")) return body;
    const failure = await readText(body)
      .then(decodeFailure)
      .catch(() => undefined);
    if (typeof failure?.error?.code !== "string") {
      throw new Error(
        `HTTP status ${status} without a Tenure error: check the port, scheme and path`,
      );
    }
    throw status === 421
      ? new UnavailableError("another cluster has taken over the address")
      : errorFor(failure.error);
  }

  async exchange<T>(request: HttpRequest): Promise<T> {
    const text = await readText(await this.open(request));
    if (request.path === "/v1/report" && !text) return {} as T;
    const body = decodeFailure(text);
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

  /**
   * After `unauthenticated`, reads the credentials again. Returns an `OutdatedCredential` if they
   * differ from those of the failed request, and otherwise `error`.
   */
  async recheck(error: unknown, used: Remote): Promise<unknown> {
    if (problemOf(error)?.code !== "unauthenticated") return error;
    const [token, secureContext] = await Promise.all([this.#token?.reload(), this.tls?.reload()]);
    if (secureContext !== used.secureContext) this.closeIdleConnections();
    else if (token === used.token) return error;
    return new OutdatedCredential("the credential was replaced during the request");
  }

  /** Closes the connections that have been idle since `instant` or earlier; by default, all. */
  closeIdleConnections(instant = Infinity): void {
    for (const { idleSince, socket } of this.#idle) if (idleSince <= instant) socket.destroy();
  }

  async #send(request: HttpRequest): Promise<Response> {
    const { signal, remote } = request;
    remote.address = undefined;
    remote.token = await this.#token?.get(this.#idle.size > 0 ? TOKEN_AGE_MAX : 0);
    signal.throwIfAborted();
    const message = this.#format(request, remote.token);
    if (!request.isKeepAlive) this.closeIdleConnections(now() - STALE_AFTER);
    const idle = [...this.#idle].findLast(({ socket }) => !socket.destroyed);
    const connection = idle ?? (await this.#connect(signal));
    remote.address = connection.socket.remoteAddress;
    remote.secureContext = connection.secureContext;
    request.onConnection?.(connection.socket);
    return connection.send(message, signal);
  }

  #format({ path, body, clusterId, delayMax }: HttpRequest, token: string | undefined): string {
    const { host, port, prefix } = this.endpoint;
    const headers: Headers = {
      host: (host.includes(":") ? `[${host}]` : host) + (port === 80 ? "" : `:${port}`),
      "user-agent": "tenure-node",
    };
    if (body) headers["content-type"] = "application/json";
    if (path === "/v1/acquire") headers["tenure-heartbeat"] = HEARTBEAT_INTERVAL;
    if (delayMax) headers["tenure-patience-ms"] = delayMax;
    if (token) headers.authorization = `Bearer ${token}`;
    // Another cluster may have taken over the address since the previous connection.
    if (clusterId) headers["tenure-cluster"] = clusterId;
    return formatRequest(prefix + path, headers, body && encode(body));
  }

  /** If `signal` aborts, a slow handshake continues, so that a later attempt can use it. */
  #connect(signal: AbortSignal): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(new Error("no response in time"));
      signal.addEventListener("abort", abort);
      void this.dialer
        .dial()
        .then(({ socket, secureContext }) => {
          const connection = new Connection(socket, secureContext, this.#idle);
          if (signal.aborted) connection.rest();
          resolve(connection);
        }, reject)
        .finally(() => signal.removeEventListener("abort", abort));
    });
  }
}

function decodeFailure(text: string): Partial<Schemas["ErrorBody"]> | null {
  return decode(text) as Partial<Schemas["ErrorBody"]> | null;
}

async function readText(body: AsyncIterable<string>): Promise<string> {
  let text = "";
  for await (const chunk of body) {
    text += chunk;
    if (text.length > RESPONSE_MAX) throw new Error("the response is larger than 16 MiB");
  }
  return text;
}
