import { usageError } from "../errors.js";
import type { ConnectOptions, TlsFiles } from "../options.js";
import { NAMESPACE_MAX, NAME_MAX, REQUEST_TIMEOUT_DEFAULT, WAIT_MAX } from "../runtime/limits.js";
import { Log } from "../runtime/log.js";
import { messageOf } from "../runtime/thrown.js";
import { type AccessFile, loadAccessFile, waitForAccessFile } from "./access-file.js";
import { checkKeys, checkRange, parseName } from "./arguments.js";
import {
  type TlsSource,
  type TokenSource,
  followToken,
  loadToken,
  reloadingTls,
} from "./credentials.js";
import { type Endpoint, followEndpoints, parseEndpoints, rejectExposed } from "./endpoints.js";
import type { FileSetting } from "./files.js";
import { Refreshed } from "./refreshed.js";
import { UNPROCESSED, checkBeside, checkNamespace, checkVariables } from "./variables.js";

/** The checked configuration of a client. */
export interface Settings {
  members: MemberSource;
  /** The endpoints come from the environment or the default, and not from the program. */
  isImplicit: boolean;
  /** The namespace, unless the program has named it. */
  implicitNamespace?: string;
  namespace: string;
  /** The holder from the options or the environment. */
  holder: string | undefined;
  /** The request timeout. */
  timeoutMs: number;
  log: Log;
}

/** Where the members are, and how the client authenticates. */
export interface MemberSource {
  /** Not empty. */
  endpoints: Endpoint[];
  /** Set if the endpoints come from an access file. */
  updates?: Refreshed<Endpoint[]>;
  token?: TokenSource;
  /** For the endpoints that use TLS. */
  tls?: TlsSource;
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
  "logger",
];

/**
 * White space at either end, a path segment `.` or `..`, an invisible character, or U+FFFD, which
 * Node.js substitutes for bytes that are not UTF-8.
 */
const BAD_NAME =
  /^\s|\s$|(^|\/)\.\.?(\/|$)|[\p{Cc}\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufffd]/u;

export function configure(
  options: ConnectOptions,
  env: NodeJS.ProcessEnv,
  { awaitsFile = false } = {},
): Settings {
  checkKeys(options, CONNECT_OPTIONS);
  const { requestTimeoutMs = REQUEST_TIMEOUT_DEFAULT } = options;
  checkRange("requestTimeoutMs", requestTimeoutMs, 1, WAIT_MAX);
  const log = parseLogger(options);
  checkVariables(env);
  if (awaitsFile) waitForAccessFile(env.TENURE_ACCESS_FILE, requestTimeoutMs);
  const access = loadAccessFile(env.TENURE_ACCESS_FILE);
  const {
    namespace = defaultNamespace(env, access),
    holder = nameIn(env, "TENURE_HOLDER", NAME_MAX),
  } = options;
  return {
    namespace: parseName("namespace", namespace),
    holder: holder === undefined ? undefined : parseName("holder", holder),
    timeoutMs: requestTimeoutMs,
    log,
    members: configureMembers(options, env, log, access),
    isImplicit: options.endpoints == null,
    implicitNamespace: options.namespace === undefined ? namespace : undefined,
  };
}

function parseLogger({ logger }: ConnectOptions): Log {
  if (logger === undefined) return new Log();
  if (typeof logger?.warn === "function" && typeof logger.error === "function")
    return new Log(logger);
  throw usageError("logger must have the methods warn and error, as console does");
}

function defaultNamespace(env: NodeJS.ProcessEnv, access?: AccessFile): string {
  const variable = nameIn(env, "TENURE_NAMESPACE", NAMESPACE_MAX);
  const inFile = access?.namespace;
  if (inFile !== undefined && (!isName(inFile, NAMESPACE_MAX) || UNPROCESSED.test(inFile))) {
    throw usageError('"namespace" in TENURE_ACCESS_FILE is not a valid name', "bad_name");
  }
  if (variable !== undefined) checkNamespace(variable, env, inFile);
  return variable ?? inFile ?? "default";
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
  const shown = size <= sizeMax ? JSON.stringify(value) : `${size} bytes long`;
  throw usageError(
    `${variable} is ${shown}: give 1 to ${sizeMax} bytes of UTF-8 without ` +
      'surrounding white space, invisible characters or the segments "." and "..", or unset it',
    "bad_name",
  );
}

function configureMembers(
  options: ConnectOptions,
  env: NodeJS.ProcessEnv,
  log: Log,
  access?: AccessFile,
): MemberSource {
  try {
    if (access) checkBeside(access, options, env);
    const list = options.endpoints ?? (env.TENURE_ENDPOINTS || undefined);
    const field = list === undefined ? access?.endpoints : undefined;
    const source = options.endpoints == null ? "TENURE_ENDPOINTS" : "the option endpoints";
    const endpoints = field
      ? parseEndpoints(field.source, field.first)
      : parseEndpoints(source, String(list ?? "127.0.0.1:7400"));
    const { certFile = env.TENURE_CERT, secureContext } = options;
    const hasCertificate = Boolean(certFile) && !secureContext;
    let token = loadToken(options.credential, env, log);
    if (access && !hasCertificate) token ??= followToken(access.token, log);
    if (token) rejectExposed(endpoints);
    const tls = tlsSource(options, env, endpoints, log, access);
    return {
      endpoints,
      updates: field && followEndpoints(field, endpoints, log),
      token,
      tls,
    };
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

function tlsSource(
  options: ConnectOptions,
  env: NodeJS.ProcessEnv,
  endpoints: Endpoint[],
  log: Log,
  access?: AccessFile,
): TlsSource | undefined {
  const file = (option: keyof TlsFiles, variable: string): FileSetting | undefined => {
    const isGiven = options[option] !== undefined;
    const path = isGiven ? options[option] : env[variable];
    return path ? { setting: isGiven ? `the option ${option}` : variable, path } : undefined;
  };
  const ca = file("caFile", "TENURE_CA");
  const cert = file("certFile", "TENURE_CERT");
  const key = file("keyFile", "TENURE_KEY");
  const { secureContext } = options;
  if (endpoints.some((endpoint) => endpoint.usesTls)) {
    return secureContext
      ? Refreshed.of(secureContext)
      : reloadingTls({ ca, cert, key }, log, access?.ca);
  }
  if (secureContext || ca || cert || key) {
    throw new Error("certificates are set, but no endpoint uses TLS: add https://, or unset them");
  }
  return undefined;
}
