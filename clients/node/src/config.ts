import { isIPv4 } from "node:net";
import type { SecureContext } from "node:tls";
import { type TlsFiles, type TlsSource, isSecret, loadToken, reloadingTls } from "./credentials.js";
import { warnIfUnprocessed, warnOfMisspellings } from "./environment.js";
import { messageOf, usageError } from "./errors.js";
import { NAMESPACE_MAX, NAME_MAX, REQUEST_TIMEOUT_DEFAULT, WAIT_MAX } from "./limits.js";
import { type Endpoint, Member } from "./member.js";
import { checkKeys, checkRange, parseName } from "./options.js";
import { Refreshed } from "./refreshed.js";
import type { Settings } from "./session.js";

/** Without options, the client uses the same environment as the `tenure` command. */
export interface ConnectOptions extends TlsFiles {
  /**
   * Members of one cluster: `HOST:PORT`, or `https://HOST:PORT` for TLS. Behind a proxy, a path
   * prefix may follow. Default: `TENURE_ENDPOINTS`, or else `127.0.0.1:7400`.
   */
  endpoints?: string | readonly string[];
  /** The namespace of all leases of this client. Default: `TENURE_NAMESPACE`, or else `default`. */
  namespace?: string;
  /**
   * The name that readers of a lease see. Default: `TENURE_HOLDER`, or else the name of a `unit` credential,
   * or else `HOST:PID:RANDOM`.
   */
  holder?: string;
  /** A bearer token. Default: the first of `TENURE_CREDENTIAL`, `TENURE_TOKEN_FILE`, `TENURE_TOKEN`. */
  credential?: string;
  /** Replaces `caFile`, `certFile` and `keyFile`. */
  secureContext?: SecureContext;
  /** Limits each call that does not wait for a lease. Default: 5,000. */
  requestTimeoutMs?: number;
}

const CONNECT_OPTIONS: (keyof ConnectOptions)[] = [
  "endpoints",
  "namespace",
  "holder",
  "credential",
  "caFile",
  "certFile",
  "keyFile",
  "secureContext",
  "requestTimeoutMs",
];

const ENDPOINT =
  /^(?:(?:http|ws)(s)?:\/\/)?(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d+))?((?:\/[\w.~-]+)*)\/?$/i;

/**
 * White space at either end, a path segment `.` or `..`, an invisible character, or U+FFFD, which
 * Node.js substitutes for bytes that are not UTF-8.
 */
const BAD_NAME =
  /^\s|\s$|(^|\/)\.\.?(\/|$)|[\p{Cc}\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufffd]/u;

/** @internal */
export function configure(options: ConnectOptions, env: NodeJS.ProcessEnv): Settings {
  checkKeys(options, CONNECT_OPTIONS);
  warnOfMisspellings(env);
  const {
    namespace = nameIn(env, "TENURE_NAMESPACE", NAMESPACE_MAX) ?? "default",
    holder = nameIn(env, "TENURE_HOLDER", NAME_MAX),
    requestTimeoutMs = REQUEST_TIMEOUT_DEFAULT,
  } = options;
  checkRange("requestTimeoutMs", requestTimeoutMs, 1, WAIT_MAX);
  if (options.namespace === undefined) warnIfUnprocessed(namespace);
  return {
    namespace: parseName("namespace", namespace),
    holder: holder === undefined ? undefined : parseName("holder", holder),
    timeoutMs: requestTimeoutMs,
    members: configureMembers(options, env),
    isImplicit: options.endpoints == null,
  };
}

function nameIn(env: NodeJS.ProcessEnv, variable: string, sizeMax: number): string | undefined {
  const value = env[variable];
  if (value === undefined) return undefined;
  const size = Buffer.byteLength(value);
  // An empty value is often a failed substitution. With the default namespace instead, this program
  // could run beside the holder in the intended one.
  if (value && size <= sizeMax && !BAD_NAME.test(value)) return value;
  // A long value may be a misplaced secret.
  const shown = size <= sizeMax && !isSecret(value) ? JSON.stringify(value) : `${size} bytes long`;
  throw usageError(
    `${variable} is ${shown}: give 1 to ${sizeMax} bytes of UTF-8 without ` +
      'surrounding white space, invisible characters or the segments "." and "..", or unset it',
    "bad_name",
  );
}

function configureMembers(options: ConnectOptions, env: NodeJS.ProcessEnv): Member[] {
  try {
    const list = String(options.endpoints ?? (env.TENURE_ENDPOINTS || "127.0.0.1:7400"));
    if (isSecret(list) || list.includes("@")) {
      throw new Error(
        "an endpoint contains a credential: use the option credential, or TENURE_CREDENTIAL",
      );
    }
    const endpoints = list.split(",").map(parseEndpoint);
    const token = loadToken(options.credential, env);
    const exposed = endpoints.find(({ usesTls, host }) => !usesTls && !isLocal(host));
    if (token && exposed) {
      throw new Error(
        `sending a token to another machine requires TLS: add https:// to ${exposed.host}`,
      );
    }
    const tls = tlsSource(options, env, endpoints);
    return endpoints.map(
      (endpoint) => new Member(endpoint, token, endpoint.usesTls ? tls : undefined),
    );
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

function parseEndpoint(text: string): Endpoint {
  const [, secure, ipv6, host = ipv6, port = "7400", prefix = ""] =
    ENDPOINT.exec(text.trim()) ?? [];
  if (!host || Number(port) < 1 || Number(port) > 65_535 || /\/\.\.?(\/|$)/.test(prefix)) {
    throw new Error(
      `endpoint "${text}" is malformed: write HOST:PORT, or https://HOST:PORT for TLS`,
    );
  }
  return { text: text.trim(), host, port: Number(port), prefix, usesTls: secure !== undefined };
}

function isLocal(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
}

function tlsSource(
  options: ConnectOptions,
  env: NodeJS.ProcessEnv,
  endpoints: Endpoint[],
): TlsSource | undefined {
  const {
    caFile = env.TENURE_CA,
    certFile = env.TENURE_CERT,
    keyFile = env.TENURE_KEY,
    secureContext,
  } = options;
  if (endpoints.some((endpoint) => endpoint.usesTls)) {
    return secureContext
      ? Refreshed.of(secureContext)
      : reloadingTls({ caFile, certFile, keyFile });
  }
  if (secureContext || caFile || certFile || keyFile) {
    throw new Error("certificates are set, but no endpoint uses TLS: add https://, or unset them");
  }
  return undefined;
}
