// The test kit, `tenure-client/testing`: a real temporary server, and fake leases.

/// <reference lib="esnext.disposable" preserve="true" />

import { Client } from "./client.js";
import { UsageError } from "./errors.js";
import { Session } from "./leases/session.js";
import type { ConnectOptions } from "./options.js";
import { FIRE_TIMEOUT_DEFAULT } from "./runtime/limits.js";
import { checkKeys, parseName } from "./settings/arguments.js";
import { configure } from "./settings/config.js";
import { parseEndpoint } from "./settings/endpoints.js";
import { testServers } from "./settings/isolation.js";
import { attach, attachError } from "./testing/attach.js";
import { type FiredRun, fire } from "./testing/fire.js";
import { launch, packagedServer } from "./testing/launch.js";

export { FakeLease, FakeShard } from "./testing/fake-lease.js";
export type { FiredRun };

const SECURITY_VARIABLES = [
  "CA",
  "CERT",
  "KEY",
  "CREDENTIAL",
  "TOKEN_FILE",
  "TOKEN",
  "ACCESS_FILE",
];

/** The options of a test server's clients. Of the variables, they read only `TENURE_NAMESPACE`. */
export type TestClientOptions = Pick<
  ConnectOptions,
  "namespace" | "holder" | "requestTimeoutMs" | "logger"
>;

/** A `tenure test-server`. Its holders extend every 100 ms, and so notice a loss at once. */
export interface TestServer extends AsyncDisposable {
  /** `HOST:PORT`, for `endpoints` or `TENURE_ENDPOINTS`. */
  readonly endpoint: string;
  /**
   * The namespace of `client`: that of `startServer`, or else a new one on a shared server, or else
   * `TENURE_NAMESPACE`, or else `default`.
   */
  readonly namespace: string;
  /** A connected client, which closes with the server. */
  readonly client: Client;
  /** Connects another client, which also closes with the server. */
  connect(options?: TestClientOptions): Promise<Client>;
  /**
   * Directs clients that read `process.env` to this server, until `close`. Sets `TENURE_ENDPOINTS`,
   * and removes the variables for certificates and credentials. If `startServer` was given a
   * namespace, or the server is shared, it also sets `TENURE_NAMESPACE`.
   */
  setEnv(): void;
  /**
   * Takes a lease from its holder now. Rejects with a `UsageError` if the lease is not held. The
   * default namespace is chosen as for `namespace`.
   */
  lose(name: string, options?: Pick<ConnectOptions, "namespace">): Promise<void>;
  /**
   * Makes the program's `schedule` run its job now, under a new key. Resolves when that attempt has
   * ended, even if it has failed. Rejects with a `UsageError` after `timeoutMs` (default: 30,000).
   */
  fire(name: string, options?: { namespace?: string; timeoutMs?: number }): Promise<FiredRun>;
  /** Freezes the server, as in an outage. Throws a `UsageError` if the server is shared. */
  stop(): void;
  resume(): void;
  /** Closes the clients, ends the server, and deletes its data. A shared server keeps running. */
  close(): Promise<void>;
}

/**
 * Starts the binary in `TENURE_BIN`, or else that of the package `tenure-server`, or else `tenure`
 * from `PATH`. Until `close`, a client without the option `endpoints` can reach only test servers:
 * its other calls reject with a `UsageError`.
 *
 * If `TENURE_TEST_SERVER` is set, this attaches to the shared server at that endpoint instead.
 */
export async function startServer(given: TestClientOptions = {}): Promise<TestServer> {
  const shared = process.env.TENURE_TEST_SERVER?.trim();
  const server = shared
    ? attach(shared)
    : await launch(process.env.TENURE_BIN || packagedServer() || "tenure");
  const defaults = { ...given, namespace: given.namespace ?? server.namespace };
  const kit = {
    endpoint: parseEndpoint(server.endpoint)!,
    namespace: shared ? defaults.namespace : undefined,
    inherited: process.env.TENURE_ENDPOINTS,
  };
  testServers.add(kit);
  const sessions: Session[] = [];
  const openSession = async (options?: TestClientOptions): Promise<Session> => {
    const { TENURE_NAMESPACE } = process.env;
    const namespace = options?.namespace ?? defaults.namespace;
    const settings = configure(
      { ...defaults, ...options, namespace, endpoints: server.endpoint },
      { TENURE_NAMESPACE },
    );
    const session = await new Session(settings).connect();
    sessions.push(session);
    return session;
  };
  const connect: TestServer["connect"] = async (options) => new Client(await openSession(options));
  const fireJob: TestServer["fire"] = async (name, options = {}) => {
    checkKeys(options, ["namespace", "timeoutMs"]);
    const { namespace, timeoutMs = FIRE_TIMEOUT_DEFAULT } = options;
    const job = parseName("name", name);
    const session = await openSession({ namespace });
    return fire(session, job, timeoutMs).finally(() => session.close());
  };
  const lose: TestServer["lose"] = async (name, { namespace } = {}) => {
    await using operator = await connect({ namespace });
    await takeAway(operator, name);
  };
  let previousEnv: NodeJS.ProcessEnv | undefined;
  const setEnv = (): void => {
    previousEnv ??= replaceEnv({
      ...Object.fromEntries(SECURITY_VARIABLES.map((name) => [`TENURE_${name}`, undefined])),
      ...(defaults.namespace && { TENURE_NAMESPACE: defaults.namespace }),
      TENURE_ENDPOINTS: server.endpoint,
    });
  };
  const close = async (): Promise<void> => {
    replaceEnv(previousEnv ?? {});
    previousEnv = undefined;
    server.resume();
    await Promise.all(sessions.map((session) => session.close()));
    testServers.delete(kit);
    await server.end();
  };
  try {
    const client = await connect();
    const { endpoint, stop, resume } = server;
    return {
      endpoint,
      namespace: defaults.namespace ?? process.env.TENURE_NAMESPACE ?? "default",
      client,
      connect,
      setEnv,
      lose,
      fire: fireJob,
      stop,
      resume,
      close,
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw shared && !(error instanceof UsageError) ? attachError(shared, error) : error;
  }
}

/** Sets variables, or removes those that are undefined. Returns their previous values. */
function replaceEnv(values: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const previous: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(values)) {
    previous[name] = process.env[name];
    if (value === undefined) delete process.env[name];
    else process.env[name] = value;
  }
  return previous;
}

async function takeAway(operator: Client, name: string): Promise<void> {
  const { held, namespace } = await operator.get(name);
  if (!held) {
    throw new UsageError(
      `lease "${name}" in namespace "${namespace}" is not held: wait until the program has it, ` +
        "or give the program's namespace to lose",
    );
  }
  await operator.revoke(name, held.token, { now: true, why: "lost in a test" });
}
