// The file in TENURE_ACCESS_FILE: endpoints, a CA, a namespace and a token, as one JSON object.
// Options override it, and variables.ts refuses the variables that contradict it. No error quotes
// the file's path or its content.

import { statSync } from "node:fs";
import { usageError } from "../errors.js";
import { messageOf } from "../runtime/thrown.js";
import { type Field, checkCertificate, parseToken, secretText } from "./credentials.js";
import { type FileCopy, isRegular, readLater, readNow } from "./files.js";

const SETTING = "TENURE_ACCESS_FILE";
const POLL_MS = 50;

/** The endpoints, the namespace and the CA are parsed where they are used. */
interface Content {
  /** Separated by commas. */
  endpoints: string;
  namespace?: string;
  /** PEM text, or empty. */
  ca: string;
  token: string;
}

export interface AccessFile extends Pick<Content, "namespace"> {
  endpoints: Field;
  ca?: Field;
  token: Field;
}

/** Blocks the event loop while the file is missing, because a sidecar may be about to write it. */
export function waitForAccessFile(path: string | undefined, limitMs: number): void {
  if (!path || !isMissing(path)) return;
  // A process warning would appear only after the wait.
  console.error(`tenure: the file in ${SETTING} does not exist; waiting up to ${limitMs} ms`);
  const cell = new Int32Array(new SharedArrayBuffer(4));
  // A test's fake clock may stand still, so this counts the pauses.
  for (let left = limitMs; left > 0 && isMissing(path); left -= POLL_MS)
    Atomics.wait(cell, 0, 0, Math.min(left, POLL_MS));
}

function isMissing(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined;
  } catch {
    return false; // The read reports the cause.
  }
}

/** Reads the file, if the variable names one. */
export function loadAccessFile(path: string | undefined): AccessFile | undefined {
  if (!path) return undefined;
  try {
    return follow(readNow({ setting: SETTING, path }));
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

function follow(file: FileCopy): AccessFile {
  const first = parse(file);
  const readAgain = async (): Promise<Content> => {
    if (!isRegular(file)) return first; // A pipe has no second content.
    const [copy] = await readLater([file]);
    const current = parse(copy!);
    // A damaged CA also disqualifies the token.
    if (current.ca && current.ca !== first.ca)
      checkCertificate({ source: sourceOf("ca"), text: current.ca });
    if (current.namespace === first.namespace) return current;
    throw new Error(`${SETTING} has another namespace: restart the program to use it`);
  };
  const field = (name: "endpoints" | "ca" | "token"): Field => ({
    source: sourceOf(name),
    first: first[name],
    read: async () => (await readAgain())[name],
  });
  return {
    namespace: first.namespace,
    endpoints: field("endpoints"),
    ca: first.ca ? field("ca") : undefined,
    token: field("token"),
  };
}

/** Names a field in messages. */
function sourceOf(name: string): string {
  return `"${name}" in ${SETTING}`;
}

function parse(file: FileCopy): Content {
  const fields = parseObject(secretText(file));
  const endpoints: unknown[] = Array.isArray(fields.endpoints) ? fields.endpoints : [];
  if (endpoints.length === 0 || !endpoints.every((text) => typeof text === "string")) {
    throw new Error(`${sourceOf("endpoints")} must be a list of one or more strings`);
  }
  const [ca = "", namespace, text = ""] = ["ca", "namespace", "token"].map((name) => {
    const value = fields[name] ?? undefined;
    if (value === undefined || typeof value === "string") return value;
    throw new Error(`${sourceOf(name)} must be a string`);
  });
  const token = parseToken(sourceOf("token"), text);
  return { endpoints: endpoints.join(","), ca, namespace, token };
}

function parseObject(text: string): Record<string, unknown> {
  try {
    if (text.trimStart().startsWith("{")) return JSON.parse(text) as Record<string, unknown>;
  } catch {
    // The parser's error quotes the file.
  }
  throw new Error(`the file in ${SETTING} is not a JSON object`);
}
