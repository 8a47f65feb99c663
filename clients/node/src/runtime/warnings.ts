/** Emits a process warning, which Node.js prints to stderr by default. */
export function warn(code: string, message: string): void {
  process.emitWarning(message, { type: "TenureWarning", code });
}

/** The causes that `warnOnce` has reported. */
const reported = new Set<string>();

/** Warns once in a process for each cause. */
export function warnOnce(code: string, message: string, cause = message): void {
  if (!reported.has(cause)) warn(code, message);
  reported.add(cause);
}
