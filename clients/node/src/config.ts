import { isIPv4 } from "node:net";
import type { SecureContext } from "node:tls";
import { type AccessFile, loadAccessFile } from "./access.js";
import {
  type Field,
  type TlsFiles,
  type TlsSource,
  followToken,
  loadToken,
  reloadingTls,
} from "./credentials.js";
import { warnIfUnprocessed, warnOfMisspellings } from "./environment.js";
import { messageOf, usageError, warnOnce } from "./errors.js";
import { NAMESPACE_MAX, NAME_MAX, REQUEST_TIMEOUT_DEFAULT, WAIT_MAX } from "./limits.js";
import { type Endpoint, Member } from "./member.js";
import { checkKeys, checkRange, parseName } from "./options.js";
import { Refreshed } from "./refreshed.js";
import type { MemberSource } from "./roster.js";
import { isSecret } from "./secrets.js";
import type { Settings } from "./session.js";

/**
 * Without options, the client uses the same environment as the `tenure` command.
 *
 * The file in `TENURE_ACCESS_FILE` supplies the endpoints, the CA, the namespace and the token that
 * nothing else sets. A client certificate replaces its token, unless it is in `secureContext`.
 */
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
  const access = loadAccessFile(env.TENURE_ACCESS_FILE);
  const {
    namespace = defaultNamespace(env, access),
    holder = nameIn(env, "TENURE_HOLDER", NAME_MAX),
    requestTimeoutMs = REQUEST_TIMEOUT_DEFAULT,
  } = options;
  checkRange("requestTimeoutMs", requestTimeoutMs, 1, WAIT_MAX);
  if (options.namespace === undefined && env.TENURE_NAMESPACE) warnIfUnprocessed(namespace);
  return {
    namespace: parseName("namespace", namespace),
    holder: holder === undefined ? undefined : parseName("holder", holder),
    timeoutMs: requestTimeoutMs,
    members: configureMembers(options, env, access),
    isImplicit: options.endpoints == null,
    implicitNamespace: options.namespace === undefined ? namespace : undefined,
  };
}

function defaultNamespace(env: NodeJS.ProcessEnv, access?: AccessFile): string {
  const variable = nameIn(env, "TENURE_NAMESPACE", NAMESPACE_MAX);
  if (access?.namespace === undefined) return variable ?? "default";
  const { source, namespace } = access;
  if (!isName(namespace, NAMESPACE_MAX)) {
    throw usageError(`${source}: "namespace" is not a valid name`, "bad_name");
  }
  if (variable === undefined || variable === namespace) return namespace;
  throw usageError(
    `TENURE_NAMESPACE is "${variable}", but ${source} has the namespace "${namespace}": ` +
      "unset one of the variables",
  );
}

function isName(value: string, sizeMax: number): boolean {
  return value !== "" && Buffer.byteLength(value) <= sizeMax && !BAD_NAME.test(value);
}

function nameIn(env: NodeJS.ProcessEnv, variable: string, sizeMax: number): string | undefined {
  const value = env[variable];
  if (value === undefined) return undefined;
  const size = Buffer.byteLength(value);
  // An empty value is often a failed substitution. With the default namespace instead, this program
  // could run beside the holder in the intended one.
  if (isName(value, sizeMax)) return value;
  // A long value may be a misplaced secret.
  const shown = size <= sizeMax && !isSecret(value) ? JSON.stringify(value) : `${size} bytes long`;
  throw usageError(
    `${variable} is ${shown}: give 1 to ${sizeMax} bytes of UTF-8 without ` +
      'surrounding white space, invisible characters or the segments "." and "..", or unset it',
    "bad_name",
  );
}

function configureMembers(
  options: ConnectOptions,
  env: NodeJS.ProcessEnv,
  access?: AccessFile,
): MemberSource {
  try {
    const list = options.endpoints ?? (env.TENURE_ENDPOINTS || undefined);
    const field = list === undefined ? access?.endpoints : undefined;
    const endpoints = field
      ? endpointsIn(field.source, field.first)
      : parseEndpoints(String(list ?? "127.0.0.1:7400"));
    const { certFile = env.TENURE_CERT, secureContext } = options;
    const hasCertificate = Boolean(certFile) && !secureContext;
    let token = loadToken(options.credential, env);
    if (access && !hasCertificate) token ??= followToken(access.token);
    if (token) rejectExposed(endpoints);
    const tls = tlsSource(options, env, endpoints, access);
    return {
      endpoints,
      updates: field && followEndpoints(field, endpoints),
      create: (endpoint, isHolding) =>
        new Member(endpoint, isHolding, token, endpoint.usesTls ? tls : undefined),
    };
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

function rejectExposed(endpoints: Endpoint[]): void {
  const exposed = endpoints.find(({ usesTls, host }) => !usesTls && !isLocal(host));
  if (!exposed) return;
  throw new Error(
    `sending a token to another machine requires TLS: add https:// to ${exposed.host}`,
  );
}

/** The source keeps its previous endpoints while the file is unusable. */
function followEndpoints({ source, read }: Field, first: Endpoint[]): Refreshed<Endpoint[]> {
  const schemes = new Set(first.map(({ usesTls }) => usesTls));
  return new Refreshed(first, async () => {
    const list = await read(); // The token's source warns of an unusable file.
    try {
      const endpoints = endpointsIn(source, list);
      rejectExposed(endpoints);
      if (endpoints.every(({ usesTls }) => schemes.has(usesTls))) return endpoints;
      throw new Error(`${source} turns TLS on or off: restart the program to use it`);
    } catch (error) {
      warnOnce("TENURE_ENDPOINTS", `keeping the previous endpoints: ${messageOf(error)}`);
      throw error;
    }
  });
}

function endpointsIn(source: string, list: string): Endpoint[] {
  try {
    return parseEndpoints(list);
  } catch {
    // The original error quotes the endpoint.
    throw new Error(
      `${source}: "endpoints" has a malformed entry: ` +
        "write HOST:PORT, or https://HOST:PORT for TLS",
    );
  }
}

/** @internal */
export function parseEndpoints(list: string): Endpoint[] {
  if (isSecret(list) || list.includes("@")) {
    throw new Error(
      "an endpoint contains a credential: use the option credential, or TENURE_CREDENTIAL",
    );
  }
  return list.split(",").map(parseEndpoint);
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
  access?: AccessFile,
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
      : reloadingTls({ caFile, certFile, keyFile }, access?.ca);
  }
  if (secureContext || caFile || certFile || keyFile) {
    throw new Error("certificates are set, but no endpoint uses TLS: add https://, or unset them");
  }
  return undefined;
}
