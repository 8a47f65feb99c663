// The test kit, `tenure-client/testing`: a real temporary server, and a fake lease.

/// <reference lib="esnext.disposable" preserve="true" />

import "./symbols.js";
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { ATTACH_REMEDY, type ServerHandle, attach, attachError } from "./attach.js";
import { Client } from "./client.js";
import { type ConnectOptions, configure, parseEndpoints } from "./config.js";
import { UsageError } from "./errors.js";
import { type FiredRun, fire } from "./fire.js";
import { testServers } from "./isolation.js";
import { FIRE_TIMEOUT_DEFAULT } from "./limits.js";
import { checkKeys, parseName } from "./options.js";
import { isContent } from "./secrets.js";
import { Session } from "./session.js";

export { FakeLease } from "./fake.js";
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
export type TestClientOptions = Pick<ConnectOptions, "namespace" | "holder" | "requestTimeoutMs">;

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
    endpoint: parseEndpoints(server.endpoint)[0]!,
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

/** The program of `tenure-server`, if the project in the working directory has that package. */
function packagedServer(): string | undefined {
  try {
    return createRequire(join(process.cwd(), "package.json")).resolve("tenure-server/bin/tenure");
  } catch {
    return undefined;
  }
}

async function launch(binary: string): Promise<ServerHandle> {
  if (isContent(binary)) throw new UsageError("TENURE_BIN must be the path of a program");
  const child = spawn(binary, ["test-server"]);
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-2000)));
  child.on("error", (error) => (log += error.message));
  child.stdin.on("error", () => {}); // The server may have ended already.
  const resume = (): void => void child.kill("SIGCONT");
  // The server ends with its stdin, and so with this process, but only if it runs.
  process.on("exit", resume);
  const closed = new Promise((resolve) => child.on("close", resolve)).then(() => {
    process.off("exit", resume);
  });
  const endpoint = await new Promise<string | void>((resolve) => {
    void closed.then(resolve);
    createInterface(child.stdout).on("line", (line) => {
      if (line.startsWith("listening on ")) resolve(line.slice("listening on ".length));
    });
  });
  if (!endpoint && process.platform === "win32") {
    throw new UsageError(
      `no test server was started, because Windows has no server program: ${ATTACH_REMEDY}`,
    );
  }
  if (!endpoint) {
    throw new UsageError(
      `cannot start \`${binary} test-server\`: ${log.trim()}. Install the package ` +
        "tenure-server in the working directory, put a current tenure binary on PATH, or set " +
        "TENURE_BIN to its path. TENURE_BIN takes precedence",
    );
  }
  const end = (): Promise<void> => {
    child.stdin.end();
    return closed;
  };
  return { endpoint, stop: () => void child.kill("SIGSTOP"), resume, end };
}
