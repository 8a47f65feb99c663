// TENURE_TEST_SERVER: a running server that tests share, each in a namespace of its own.

import { randomBytes } from "node:crypto";
import { UsageError } from "../errors.js";
import { messageOf } from "../runtime/thrown.js";
import { parseEndpoint } from "../settings/endpoints.js";

export const ATTACH_REMEDY =
  "run `tenure test-server --listen 0.0.0.0:7400 --insecure-plain-listener` in a container, " +
  "and set TENURE_TEST_SERVER to its published HOST:PORT";

/** A server that the kit has started, or a shared one. */
export interface ServerHandle {
  endpoint: string;
  /** Only on a shared server: a namespace that no other test has. */
  namespace?: string;
  stop: () => void;
  resume: () => void;
  end: () => Promise<void>;
}

/** Takes the variable's value, and sends nothing. */
export function attach(value: string): ServerHandle {
  const endpoint = plainEndpoint(value);
  if (!endpoint) {
    const fault = value.includes("@") ? "contains a credential" : `is "${value}"`;
    throw new UsageError(
      `TENURE_TEST_SERVER ${fault}: give one HOST:PORT without TLS or credentials, or unset it`,
    );
  }
  const stop = (): void => {
    throw new UsageError(
      `the server at ${endpoint} was not stopped, because other tests share it: ` +
        "unset TENURE_TEST_SERVER for this test, or skip it on Windows",
    );
  };
  const namespace = `test-${randomBytes(8).toString("hex")}`;
  return { endpoint, namespace, stop, resume: () => {}, end: () => Promise.resolve() };
}

export function attachError(value: string, cause: unknown): UsageError {
  return new UsageError(
    `TENURE_TEST_SERVER is "${value}", but no test server responds there (${messageOf(cause)}). ` +
      `Unset it, or ${ATTACH_REMEDY}`,
  );
}

function plainEndpoint(value: string): string | undefined {
  const endpoint = parseEndpoint(value);
  if (!endpoint || endpoint.usesTls) return undefined;
  const { host, port, prefix } = endpoint;
  return `${host.includes(":") ? `[${host}]` : host}:${port}${prefix}`;
}
