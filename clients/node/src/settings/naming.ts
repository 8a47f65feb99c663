// Makes the name of a lease from any text.
//
// Never change this mapping: replicas of two versions, or in two languages, would no longer exclude
// each other. All clients test it with tests/conformance/names.json.

import { createHash } from "node:crypto";

/** Part of the mapping, so it stays even if the cluster's limit rises. */
const NAME_BYTES_MAX = 256;
const READABLE_MAX = 32;
const HASH_BYTES = 16;

/** Up to 64 visible ASCII characters, except `/` and `~`. */
const PLAIN = /^[!-.0-}]{1,64}$/;
const WORD = /[A-Za-z0-9]+/g;

type Part = string | number | bigint;

/**
 * Makes a valid name from parts that may be any text, such as the data of a request.
 *
 *     leaseName("billing", "account", 7); // billing/account/7
 *     leaseName("billing", "page", "a/b"); // billing/page/a-b~c14cddc033f64b9dea80ea675cf280a0
 *
 * It joins the parts with slashes. A part stays if it has 1 to 64 visible ASCII characters, without
 * `/` or `~`, and is not `.` or `..`. Any other part becomes its readable start and a hash.
 * Different parts give different names, and the clients of all languages give the same name.
 *
 * A safe integer or a bigint counts as its decimal text. Any other value throws a `TypeError`.
 */
export function leaseName(first: Part, ...rest: Part[]): string {
  const parts = [first, ...rest].map((part) => mapPart(textOf(part)));
  const name = parts.join("/");
  return name.length <= NAME_BYTES_MAX ? name : `${parts[0]}/~~${hash(name)}`;
}

function textOf(part: unknown): string {
  if (typeof part === "string") return part;
  if (typeof part === "bigint" || Number.isSafeInteger(part)) return String(part);
  // All missing ids would share the lease "undefined", and a rounded id would name another lease.
  const found = typeof part === "number" || part == null ? String(part) : `of type ${typeof part}`;
  throw new TypeError(`a part of a name is ${found}: give a string, a safe integer or a bigint`);
}

function mapPart(text: string): string {
  if (PLAIN.test(text) && text !== "." && text !== "..") return text;
  const readable = (text.match(WORD) ?? []).join("-").slice(0, READABLE_MAX);
  return `${readable}~${hash(text)}`;
}

/** Node.js encodes a lone surrogate as U+FFFD, as the mapping requires. */
function hash(text: string): string {
  return createHash("sha256").update(text, "utf8").digest().toString("hex", 0, HASH_BYTES);
}
