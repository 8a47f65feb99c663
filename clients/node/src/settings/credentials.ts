// Loads bearer tokens and certificates. An error names the setting, and never its value.

import { X509Certificate, createPrivateKey } from "node:crypto";
import { readFileSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type SecureContext, createSecureContext } from "node:tls";
import type { Log } from "../runtime/log.js";
import { messageOf } from "../runtime/thrown.js";
import { type FileCopy, type FileSetting, isRegular, readLater, readNow } from "./files.js";
import { Refreshed } from "./refreshed.js";

/** One word of visible ASCII, which is safe in a header. Unlike `\s`, this excludes U+FEFF. */
const TOKEN = /^\p{White_Space}*([!-~]+)\p{White_Space}*$/u;
/** The shortest signature of a JWT has 64 bytes, or 86 characters. */
const COMPLETE_TOKEN = /^(tenure-token-\w{16}-\w{64}-\w{8}|eyJ[\w-]*\.[\w-]+\.[\w-]{86,})$/;

/** Supplies the TLS settings of each new connection. */
export type TlsSource = Refreshed<SecureContext>;
export type TokenSource = Refreshed<string>;

/** A text in a file that can change. */
export interface Field {
  /** Names the setting in messages. */
  source: string;
  first: string;
  /** The current text. Rejects while the file is unusable. */
  read: () => Promise<string>;
}

/** The given bearer token, or else that of the environment. */
export function loadToken(
  given: string | undefined,
  env: NodeJS.ProcessEnv,
  log: Log,
): TokenSource | undefined {
  const { TENURE_CREDENTIAL, TENURE_TOKEN_FILE } = env;
  if (given !== undefined) return fixedToken("the option credential", given, log);
  if (TENURE_CREDENTIAL) return fixedToken("TENURE_CREDENTIAL", TENURE_CREDENTIAL, log);
  return TENURE_TOKEN_FILE ? reloadingToken(TENURE_TOKEN_FILE, log) : undefined;
}

function fixedToken(source: string, text: string, log: Log): TokenSource {
  // `trim` also drops the byte-order mark of a file that the program has read itself.
  const token = parseToken(source, String(text).trim());
  warnIfExpiring(source, token, log);
  return Refreshed.of(token);
}

/** Warns if a token that the client cannot replace is a JWT. */
function warnIfExpiring(source: string, token: string, log: Log): void {
  const expiry = expiryOf(token);
  if (expiry === undefined) return;
  const left = Math.round(expiry - Date.now() / 1000);
  log.warnOnce(
    "TENURE_JWT",
    `the JWT in ${source} ${left > 0 ? `expires in ${left} s` : `expired ${-left} s ago`}, and the ` +
      "client cannot replace it, so no lease outlasts it: set TENURE_TOKEN_FILE to a file that is renewed",
    `JWT in ${source}`,
  );
}

/** The claim `exp` of a JWT, in seconds. */
function expiryOf(token: string): number | undefined {
  try {
    const claims = Buffer.from(token.split(".")[1] ?? "", "base64url").toString();
    const { exp } = JSON.parse(claims) as { exp?: unknown };
    return typeof exp === "number" ? exp : undefined;
  } catch {
    return undefined;
  }
}

function reloadingToken(path: string, log: Log): TokenSource {
  const source = "TENURE_TOKEN_FILE";
  const file = readNow({ setting: source, path });
  const first = parseToken(source, secretText(file));
  // A pipe has no second content, and a read that waits for one keeps the process alive.
  if (!isRegular(file)) return fixedToken(source, first, log);
  const read = async (): Promise<string> => {
    const [copy] = await readLater([file]);
    return parseToken(source, secretText(copy!));
  };
  return followToken({ source, first, read }, log);
}

/** The source keeps its previous token while the file is unusable, as during a rotation. */
export function followToken({ source, first, read }: Field, log: Log): TokenSource {
  let current = first;
  return new Refreshed(current, async () => {
    try {
      const token = await read();
      if (token !== current && !COMPLETE_TOKEN.test(token))
        throw new Error(`${source} has no complete token`);
      current = token;
    } catch (error) {
      log.warnOnce("TENURE_TOKEN_FILE", `keeping the previous token: ${messageOf(error)}`);
    }
    return current;
  });
}

export function parseToken(source: string, text: string): string {
  const token = TOKEN.exec(text)?.[1];
  if (token) return token;
  throw new Error(
    `${source} must hold only a token, which is one word of visible ASCII: ` +
      "create one with `tenure token create`",
  );
}

/** PEM text, and the setting from which it came. */
interface Pem {
  source: string;
  text: string;
}

/** A context, and the PEM data that it was made from. */
interface LoadedTls {
  context: SecureContext;
  pem: Pem[];
}

/**
 * The source returns its previous result, which has the session ticket, while the files are the
 * same. It also does so while they are unusable, as during a renewal.
 */
export function reloadingTls(
  { ca, cert, key }: { ca?: FileSetting; cert?: FileSetting; key?: FileSetting },
  log: Log,
  defaultCa?: Field,
): TlsSource {
  if (!ca && !defaultCa)
    throw new Error("an https endpoint needs the cluster's CA: set caFile or TENURE_CA");
  if (!cert !== !key) {
    throw new Error(
      "set both the client certificate and its key (TENURE_CERT, TENURE_KEY), or neither",
    );
  }
  const field = ca ? undefined : defaultCa;
  const files = [ca, cert, key].filter((file) => file !== undefined).map(readNow);
  const pemOf = (caText: string | undefined, copies: FileCopy[]): Pem[] => {
    if (key) checkMode(copies.at(-1)!);
    // The decoder drops a byte-order mark. The loader judges everything else.
    const pem = copies.map(({ setting, data }) => ({
      source: setting,
      text: new TextDecoder().decode(data),
    }));
    return field ? [{ source: field.source, text: caText! }, ...pem] : pem;
  };
  let current = loadTls(pemOf(field?.first, files));
  let hasWarned = false;
  return new Refreshed(current.context, async () => {
    try {
      const [caText, copies] = await Promise.all([field?.read(), readLater(files)]);
      current = loadTls(pemOf(caText, copies), current);
      hasWarned = false;
    } catch (error) {
      if (!hasWarned)
        log.warn("TENURE_CERTIFICATES", `keeping the previous certificates: ${messageOf(error)}`);
      hasWarned = true;
    }
    return current.context;
  });
}

/** `pem` has the CA, and optionally the certificate and its key. */
function loadTls(pem: Pem[], previous?: LoadedTls): LoadedTls {
  if (previous?.pem.every(({ text }, i) => text === pem[i]!.text)) return previous;
  const [ca, cert, key] = pem as [Pem, Pem?, Pem?];
  // createSecureContext ignores a damaged CA, and an empty certificate or key.
  checkCertificate(ca);
  if (cert) checkCertificate(cert);
  if (key) checkKey(key);
  try {
    const texts = { ca: ca.text, cert: cert?.text, key: key?.text };
    return { context: createSecureContext({ ...texts, minVersion: "TLSv1.3" }), pem };
  } catch (error) {
    const sources = pem.map(({ source }) => source).join(", ");
    throw new Error(`cannot use ${sources} for TLS: ${messageOf(error)}`, { cause: error });
  }
}

export function checkCertificate({ source, text }: Pem): void {
  try {
    new X509Certificate(text);
  } catch {
    throw new Error(`${source} must hold a certificate in PEM format, with its line breaks`);
  }
}

function checkKey({ source, text }: Pem): void {
  try {
    createPrivateKey(text);
  } catch {
    throw new Error(
      `${source} must hold an unencrypted private key in PEM format, with its line breaks`,
    );
  }
}

/** Checks the file's mode, and returns its text without a byte-order mark. */
export function secretText(file: FileCopy): string {
  checkMode(file);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(file.data);
  } catch {
    throw new Error(`the file in ${file.setting} is not UTF-8; save it as UTF-8`);
  }
}

// Checks that other users have no access to a token or a key.

function checkMode(file: FileCopy): void {
  const { setting, path, mode } = file;
  if (!isRegular(file) || process.platform === "win32") return;
  const fault = `the file in ${setting} (mode 0${(mode & 0o777).toString(8)}): use chmod 600`;
  if (mode & 0o022) throw new Error(`other users can change ${fault}`);
  if (mode & 0o004 && isReachable(path)) {
    throw new Error(`every user can read ${fault}, or 640 with a group`);
  }
}

/**
 * Whether every user can enter the file's folders. A container has no other users, and its secrets
 * are mounted read-only. So is a sandbox of systemd, which has INVOCATION_ID.
 */
function isReachable(file: string): boolean {
  try {
    let path = realpathSync(file);
    if (isReadOnly(path) && !process.env.INVOCATION_ID) return false;
    while (path !== "/") {
      path = dirname(path);
      if (!(statSync(path).mode & 0o001)) return false;
    }
    return true;
  } catch {
    return false; // The file is being replaced, and the error would quote its path.
  }
}

/** `fs.statfs` omits the flags of a mount. */
function isReadOnly(path: string): boolean {
  if (process.platform !== "linux") return false;
  const mounts = readFileSync("/proc/self/mounts", "utf8").matchAll(/^\S+ (\S+) \S+ (r[ow])/gm);
  const modes = new Map(mounts.map(([, folder, mode]) => [folder, mode]));
  while (path !== "/" && !modes.has(path)) path = dirname(path);
  return modes.get(path) === "ro";
}
