// Recognizes secrets in the wrong setting, so that no message quotes them.

import { existsSync } from "node:fs";

export const TOKEN_IN_TEXT = /tenure-token-|\beyJ[\w-]*\.[\w-]+\.[\w-]/;
/** Matches both alphabets of base64. */
const BASE64 = /[\w+/-]{16,}/g;
/** The body of a PEM file: a DER sequence in base64. */
const PEM_BODY = /^M[A-I][A-Za-z0-9+/\s]{60}/;
const JSON_OBJECT = /^['"\s]*\{/;

/** Whether `text` contains a token or PEM data, also in base64. */
export function isSecret(text: string): boolean {
  const forms = [text, ...decodeBase64(text)];
  return forms.some((form) => TOKEN_IN_TEXT.test(form) || form.includes("-----BEGIN"));
}

/** Whether a setting that expects a path has the content of a file instead. */
export function isContent(path: string): boolean {
  if (isSecret(path)) return true;
  const isJson =
    JSON_OBJECT.test(path) || decodeBase64(path).some((text) => /^\s*\{\s*"/.test(text));
  const isSuspect =
    isJson || PEM_BODY.test(path) || path.trim().includes("\n") || path.length > 512;
  return isSuspect && !existsSync(path);
}

/** Decodes each run of base64. Secret stores wrap it in lines, and some escape the line breaks. */
function decodeBase64(text: string): string[] {
  const runs = text.replace(/\s|\\r|\\n/g, "").match(BASE64) ?? [];
  // Dropping the zero bytes makes UTF-16 readable too.
  return runs.map((run) => Buffer.from(run, "base64").toString().replaceAll("\0", ""));
}
