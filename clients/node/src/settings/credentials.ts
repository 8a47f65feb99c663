// Loads bearer tokens and certificates. No error quotes a secret.

import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { type SecureContext, createSecureContext } from "node:tls";
import type { TlsFiles } from "../options.js";
import { messageOf } from "../runtime/thrown.js";
import { warn, warnOnce } from "../runtime/warnings.js";
import { type FileCopy, isRegular, readLater, readNow } from "./files.js";
import { Refreshed } from "./refreshed.js";
import { TOKEN_IN_TEXT, isContent } from "./secrets.js";

// Both Tenure tokens and JWTs are accepted.
const TOKEN = /^(tenure-token-[A-Za-z0-9-]*|eyJ[\w-]*\.[\w-]+\.[\w-]+)$/;
/** The shortest signature of a JWT has 64 bytes, or 86 characters. */
const COMPLETE_TOKEN = /^(tenure-token-\w{16}-\w{64}-\w{8}|eyJ[\w-]*\.[\w-]+\.[\w-]{86,})$/;
const PEM_BLOCK = /-----BEGIN ([^-\r\n]+)-----(.*?)-----END \1-----/gs;

/** Supplies the TLS settings of each new connection. */
export type TlsSource = Refreshed<SecureContext>;
export type TokenSource = Refreshed<string>;

/** A text in a file that can change. */
export interface Field {
  /** Names the file in messages. */
  source: string;
  first: string;
  /** The current text. Rejects while the file is unusable. */
  read: () => Promise<string>;
}

/** The given bearer token, or else that of the environment. */
export function loadToken(
  given: string | undefined,
  env: NodeJS.ProcessEnv,
): TokenSource | undefined {
  const { TENURE_CREDENTIAL, TENURE_TOKEN_FILE, TENURE_TOKEN } = env;
  if (given !== undefined) return fixedToken("the option credential", given);
  if (TENURE_CREDENTIAL) return fixedToken("TENURE_CREDENTIAL", TENURE_CREDENTIAL);
  if (TENURE_TOKEN_FILE) return reloadingToken(TENURE_TOKEN_FILE);
  // The form matters, because `tenure run` puts the fencing token in this variable.
  return TENURE_TOKEN && TOKEN_IN_TEXT.test(TENURE_TOKEN)
    ? fixedToken("TENURE_TOKEN", TENURE_TOKEN)
    : undefined;
}

function fixedToken(source: string, text: string): TokenSource {
  const token = parseToken(source, text);
  warnIfExpiring(source, token);
  return Refreshed.of(token);
}

/** Warns if a token that the client cannot replace is a JWT. */
function warnIfExpiring(source: string, token: string): void {
  const expiry = expiryOf(token);
  if (expiry === undefined) return;
  const left = Math.round(expiry - Date.now() / 1000);
  warnOnce(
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

function reloadingToken(path: string): TokenSource {
  const file = readFirst(path);
  const first = parseToken(path, secretOf(file));
  // A pipe has no second content, and a read that waits for one keeps the process alive.
  if (!isRegular(file)) return fixedToken(path, first);
  const absolute = resolve(path); // The program may change its working directory.
  const read = async (): Promise<string> => {
    const [copy] = await readLater([absolute]);
    return secretOf({ ...copy!, path }).trim();
  };
  return followToken({ source: path, first, read });
}

/** The source keeps its previous token while the file is unusable, as during a rotation. */
export function followToken({ source, first, read }: Field): TokenSource {
  let current = first;
  return new Refreshed(current, async () => {
    try {
      const token = await read();
      if (token !== current && !COMPLETE_TOKEN.test(token))
        throw new Error(`${source} has no complete token`);
      current = token;
    } catch (error) {
      warnOnce("TENURE_TOKEN_FILE", `keeping the previous token: ${messageOf(error)}`);
    }
    return current;
  });
}

export function parseToken(source: string, text: string): string {
  const token = String(text).trim();
  if (TOKEN.test(token)) return token;
  throw new Error(`${source} has no valid token: create one with \`tenure token create\``);
}

/** A context, and the PEM data that it was made from. */
interface LoadedTls {
  context: SecureContext;
  pem: (string | undefined)[];
}

/**
 * The source returns its previous result, which has the session ticket, while the files are the
 * same. It also does so while they are unusable, as during a renewal.
 */
export function reloadingTls(
  { caFile, certFile, keyFile }: TlsFiles,
  defaultCa?: Field,
): TlsSource {
  if (!caFile && !defaultCa)
    throw new Error("an https endpoint needs the cluster's CA: set caFile or TENURE_CA");
  if (!certFile !== !keyFile) {
    throw new Error(
      "set both the client certificate and its key (TENURE_CERT, TENURE_KEY), or neither",
    );
  }
  const ca = caFile ? undefined : defaultCa;
  const paths = [caFile, certFile, keyFile].filter((path): path is string => Boolean(path));
  const withCa = (text: string | undefined, files: FileCopy[]): FileCopy[] =>
    ca ? [{ path: ca.source, data: Buffer.from(text ?? ""), mode: 0 }, ...files] : files;
  let current = loadTls(withCa(ca?.first, paths.map(readFirst)));
  let hasWarned = false;
  return new Refreshed(current.context, async () => {
    try {
      const [text, files] = await Promise.all([ca?.read(), readLater(paths)]);
      current = loadTls(withCa(text, files), current);
      hasWarned = false;
    } catch (error) {
      if (!hasWarned)
        warn("TENURE_CERTIFICATES", `keeping the previous certificates: ${messageOf(error)}`);
      hasWarned = true;
    }
    return current.context;
  });
}

/** `files` has the CA, and optionally the certificate and its key. */
function loadTls(files: FileCopy[], previous?: LoadedTls): LoadedTls {
  const [caFile, certFile, keyFile] = files as [FileCopy, FileCopy?, FileCopy?];
  const ca = repairPem(caFile.path, textOf(caFile));
  const cert = certFile && repairPem(certFile.path, textOf(certFile));
  const key = keyFile && repairPem(keyFile.path, secretOf(keyFile));
  const pem = [ca, cert, key];
  if (previous?.pem.every((text, i) => text === pem[i])) return previous;
  try {
    new X509Certificate(ca); // createSecureContext ignores a damaged CA.
    return { context: createSecureContext({ ca, cert, key, minVersion: "TLSv1.3" }), pem };
  } catch (error) {
    const paths = files.map(({ path }) => path).join(", ");
    throw new Error(`cannot use ${paths} for TLS: ${messageOf(error)}`, { cause: error });
  }
}

/** Restores the line breaks that secret stores drop or escape. */
export function repairPem(path: string, text: string): string {
  const blocks = [...text.matchAll(PEM_BLOCK)].map(([block, label, body = ""]) => {
    if (block.includes("ENCRYPTED")) {
      throw new Error(`${path} is encrypted: store the key without a password, with mode 0600`);
    }
    const lines = body.replace(/\s|\\r|\\n/g, "").replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
  if (blocks.length !== text.match(/-----BEGIN /g)?.length) {
    throw new Error(`${path} is not a complete PEM file: a BEGIN or END line is missing`);
  }
  return blocks.join("");
}

function readFirst(path: string): FileCopy {
  if (isContent(path)) {
    throw new Error("expected a path, but got a file's content: write it to a file with mode 0600");
  }
  return readNow(path);
}

/** Decodes UTF-8 or, with a byte-order mark, UTF-16. */
function textOf({ data }: FileCopy): string {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[Buffer.from(data).toString("hex", 0, 2)];
  return new TextDecoder(encoding).decode(data);
}

/**
 * Rejects a file that other users can change. If they can only read it, warns once: Kubernetes and
 * Docker mount secrets with mode 0644 or 0444.
 */
export function secretOf(file: FileCopy): string {
  const { path, mode } = file;
  if (isRegular(file) && mode & 0o037 && process.platform !== "win32") {
    const fault = `${path} (mode 0${(mode & 0o777).toString(8)}): use chmod 600`;
    if (mode & 0o022) throw new Error(`other users can change ${fault}`);
    warnOnce("TENURE_READABLE_SECRET", `other users can read ${fault}`);
  }
  return textOf(file);
}
