// Warns of mistakes in the environment with which a client silently uses other leases.

import { warnOnce } from "../runtime/warnings.js";

/** The signs of quotes, comments and substitutions that no shell has processed. */
const UNPROCESSED = /['"`$#{}%\s«»\u2018-\u201f]/;

export function warnOfMisspellings(env: NodeJS.ProcessEnv): void {
  for (const name of Object.keys(env)) {
    const canonical = process.platform === "win32" ? name.toUpperCase() : name;
    if (canonical.startsWith("TENURE_N") && canonical !== "TENURE_NAMESPACE")
      warnOnce("TENURE_VARIABLE", `ignoring the variable ${name}: did you mean TENURE_NAMESPACE?`);
  }
}

export function warnIfUnprocessed(namespace: string): void {
  if (!UNPROCESSED.test(namespace)) return;
  warnOnce(
    "TENURE_VARIABLE",
    `TENURE_NAMESPACE is <${namespace}>, and the client uses exactly that namespace: ` +
      "check it for quotes, a comment or an unexpanded variable",
  );
}
