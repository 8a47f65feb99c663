// Keeps a test that uses the kit away from the cluster of the developer's shell.

import { usageError } from "./errors.js";
import type { Endpoint } from "./member.js";

const KEY = Symbol.for("tenure-client.testServers");

/**
 * The endpoints of the kit's running servers, each with TENURE_ENDPOINTS at its start. The map is
 * global, because `jest.resetModules` and bundlers give the program another copy of this module.
 */
export const testServers = ((globalThis as { [KEY]?: Map<string, string> })[KEY] ??= new Map<
  string,
  string
>());

/** Throws if a test server runs, and the endpoint belongs to none. */
export function checkIsolation({ host, port, text }: Endpoint): void {
  const address = `${host === "localhost" ? "127.0.0.1" : host}:${port}`;
  if (testServers.size === 0 || testServers.has(address)) return;
  // The test itself may name a local proxy to its server. The default port is more likely a real
  // server from a `.env` file.
  const names = (list = ""): boolean => list.includes(`${host}:${port}`);
  const isNew = names(process.env.TENURE_ENDPOINTS) && ![...testServers.values()].some(names);
  if (isNew && address.startsWith("127.0.0.1:") && port !== 7400) return;
  throw usageError(
    `a test server is running, but this client has the endpoint ${text} from TENURE_ENDPOINTS, ` +
      "TENURE_ACCESS_FILE or the default. Nothing was sent; call server.setEnv() before the " +
      "program creates its client, or pass the option endpoints",
  );
}
