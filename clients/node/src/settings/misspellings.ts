// Warns of mistakes in the environment with which a client silently uses other leases.

import { warnOnce } from "../runtime/warnings.js";
import { isSecret } from "./secrets.js";

/** The variables that clients read, each with the most edits that count as a misspelling. */
const VARIABLES = new Map([
  ["TENURE_ACCESS_FILE", 2],
  ["TENURE_ENDPOINTS", 2],
  ["TENURE_NAMESPACE", 2],
  ["TENURE_HOLDER", 2],
  ["TENURE_CREDENTIAL", 2],
  ["TENURE_TOKEN_FILE", 2],
  ["TENURE_TOKEN", 2],
  ["TENURE_CA", 1],
  ["TENURE_CERT", 1],
  ["TENURE_KEY", 1],
]);

const SWAPPED_PREFIX = /^(ETNURE|TNEURE|TEUNRE|TENRUE|TENUER)/;

/** The signs of quotes, comments and substitutions that no shell has processed. */
const UNPROCESSED = /['"`$#{}%\s«»\u2018-\u201f]/;

export function warnOfMisspellings(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(env)) {
    const upper = name.toUpperCase();
    const isRead = VARIABLES.has(process.platform === "win32" ? upper : name);
    // Of Tenure's other variables, only this one of `tenure run` resembles a client's.
    if (isRead || name === "TENURE_TOKENS" || !hasOwnPrefix(upper)) continue;
    const [meant] = [...VARIABLES].find(([known, edits]) => isWithin(edits, upper, known)) ?? [];
    if (meant) warnOnce("TENURE_VARIABLE", `ignoring the variable ${name}: did you mean ${meant}?`);
  }
}

export function warnIfUnprocessed(namespace: string): void {
  if (!UNPROCESSED.test(namespace) || isSecret(namespace)) return;
  warnOnce(
    "TENURE_VARIABLE",
    `TENURE_NAMESPACE is <${namespace}>, and the client uses exactly that namespace: ` +
      "check it for quotes, a comment or an unexpanded variable",
  );
}

/** Allows one wrong letter or one swap in TENURE. `SECURE_TOKEN` belongs to another program. */
function hasOwnPrefix(name: string): boolean {
  return isWithin(1, name.slice(0, 6), "TENURE") || SWAPPED_PREFIX.test(name);
}

/** Whether this many insertions, deletions and substitutions can turn `a` into `b`. */
function isWithin(edits: number, a: string, b: string): boolean {
  if (Math.abs(a.length - b.length) > edits) return false;
  if (!a || !b) return true;
  if (a[0] === b[0]) return isWithin(edits, a.slice(1), b.slice(1));
  return (
    isWithin(edits - 1, a.slice(1), b.slice(1)) ||
    isWithin(edits - 1, a.slice(1), b) ||
    isWithin(edits - 1, a, b.slice(1))
  );
}
