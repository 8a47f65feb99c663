// Keeps a test that uses the kit away from the cluster of the developer's shell.

import { usageError } from "../errors.js";
import type { Endpoint } from "./endpoints.js";

const KEY = Symbol.for("tenure-client.kits");

interface Kit {
  endpoint: Endpoint;
  /** The test's namespace, if other tests share the server. */
  namespace?: string;
  /** TENURE_ENDPOINTS at the start. */
  inherited?: string;
}

/**
 * The kit's running servers. The set is global, because `jest.resetModules` and bundlers give the
 * program another copy of this module.
 */
export const testServers = ((globalThis as { [KEY]?: Set<Kit> })[KEY] ??= new Set<Kit>());

function addressOf({ host, port, prefix }: Endpoint): string {
  return `${host === "localhost" ? "127.0.0.1" : host}:${port}${prefix}`;
}

/**
 * Throws if a test server runs, and the client would use leases outside the tests. `namespace` is
 * undefined if the program has named it.
 */
export function checkIsolation(endpoint: Endpoint, namespace?: string): void {
  if (testServers.size === 0) return;
  const { host, port, text } = endpoint;
  const address = addressOf(endpoint);
  const kits = [...testServers];
  const matches = kits.filter((kit) => addressOf(kit.endpoint) === address);
  // The shell or the default may name a shared server, but not the test's namespace there.
  if (matches.some((kit) => !kit.namespace || !namespace || kit.namespace === namespace)) return;
  // The test itself may name a local proxy to its server. The default port is more likely a real
  // server from a `.env` file.
  const names = (list = ""): boolean => list.includes(`${host}:${port}`);
  const isNew = names(process.env.TENURE_ENDPOINTS) && !kits.some((kit) => names(kit.inherited));
  if (isNew && matches.length === 0 && address.startsWith("127.0.0.1:") && port !== 7400) return;
  throw usageError(
    `a test server is running, but this client has the endpoint ${text} from TENURE_ENDPOINTS, ` +
      "TENURE_ACCESS_FILE or the default, and would use leases outside the test. " +
      "Nothing was sent; call server.setEnv() before the " +
      "program creates its client, or pass the option endpoints",
  );
}
