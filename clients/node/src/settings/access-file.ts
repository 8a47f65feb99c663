// The file in TENURE_ACCESS_FILE: endpoints, a CA, a namespace and a token, as one JSON object.
// Every other setting overrides it. No error about an invalid file quotes its content.

import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { usageError } from "../errors.js";
import { messageOf } from "../runtime/thrown.js";
import { type Field, parseToken, repairPem, secretOf } from "./credentials.js";
import { type FileCopy, isRegular, readLater, readNow } from "./files.js";
import { isContent } from "./secrets.js";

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
  /** Names the file in messages. */
  source: string;
  endpoints: Field;
  ca?: Field;
  token: Field;
}

/** Reads the file, if the variable names one. */
export function loadAccessFile(path: string | undefined): AccessFile | undefined {
  if (!path) return undefined;
  if (isContent(path)) {
    throw usageError("TENURE_ACCESS_FILE must be a path: write the JSON to a file with mode 0600");
  }
  const source = `TENURE_ACCESS_FILE ${path}`;
  try {
    return follow(source, readNow(resolve(path))); // The program may change its working directory.
  } catch (error) {
    throw usageError(`${source}: ${messageOf(error)}`);
  }
}

function follow(source: string, file: FileCopy): AccessFile {
  const first = parse(file);
  const readAgain = async (name: "endpoints" | "ca" | "token"): Promise<string> => {
    if (!isRegular(file)) return first[name]; // A pipe has no second content.
    try {
      const [copy] = await readLater([file.path]);
      const current = parse(copy!);
      // This throws for a damaged CA, which also disqualifies the token.
      if (current.ca && current.ca !== first.ca) new X509Certificate(repairPem('"ca"', current.ca));
      if (current.namespace === first.namespace) return current[name];
    } catch (error) {
      throw new Error(`${source}: ${messageOf(error)}`, { cause: error });
    }
    throw new Error(`${source} has another namespace: restart the program to use it`);
  };
  const ca = { source: `"ca" in ${source}`, first: first.ca, read: () => readAgain("ca") };
  const token = { source, first: first.token, read: () => readAgain("token") };
  const endpoints = { source, first: first.endpoints, read: () => readAgain("endpoints") };
  return { ...first, source, endpoints, ca: first.ca ? ca : undefined, token };
}

function parse(file: FileCopy): Content {
  const fields = parseObject(secretOf(file));
  const endpoints: unknown[] = Array.isArray(fields.endpoints) ? fields.endpoints : [];
  if (endpoints.length === 0 || !endpoints.every((text) => typeof text === "string")) {
    throw new Error('"endpoints" must be a list of one or more strings');
  }
  const [ca = "", namespace, token = ""] = ["ca", "namespace", "token"].map((name) => {
    const value = fields[name] ?? undefined;
    if (value === undefined || typeof value === "string") return value;
    throw new Error(`"${name}" must be a string`);
  });
  return { endpoints: endpoints.join(","), ca, namespace, token: parseToken("the file", token) };
}

function parseObject(text: string): Record<string, unknown> {
  try {
    if (text.trimStart().startsWith("{")) return JSON.parse(text) as Record<string, unknown>;
  } catch {
    // The parser's error quotes the file.
  }
  throw new Error("the file is not a JSON object");
}
