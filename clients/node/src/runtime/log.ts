import type { Logger } from "../options.js";

/** The causes that `warnOnce` has reported. */
const reported = new Set<string>();

/** The log of one client. It goes to the program's logger, or else to stderr. */
export class Log {
  constructor(private readonly logger?: Logger) {}

  warn(code: string, message: string): void {
    this.#write("warn", code, message);
  }

  error(code: string, message: string): void {
    this.#write("error", code, message);
  }

  /** Warns once in a process for each cause. */
  warnOnce(code: string, message: string, cause = message): void {
    if (!reported.has(cause)) this.warn(code, message);
    reported.add(cause);
  }

  #write(level: keyof Logger, code: string, message: string): void {
    const { logger } = this;
    if (!logger) return emitWarning(code, message);
    // The logger must neither see nor interrupt a change of the client's state.
    Promise.resolve()
      .then(() => logger[level](`[${code}] ${message}`))
      .catch(() => emitWarning(code, message));
  }
}

/** Emits a process warning, and prints it if Node.js does not. */
function emitWarning(code: string, message: string): void {
  process.emitWarning(message, { type: "TenureWarning", code });
  if (isMuted()) console.error(`[${code}] TenureWarning: ${message}`);
}

/** Programs mute Node.js to hide its deprecations. That must not hide the error of a job. */
function isMuted(): boolean {
  const { NODE_NO_WARNINGS, NODE_OPTIONS = "" } = process.env;
  const flags = [...process.execArgv, ...NODE_OPTIONS.split(" ")];
  return NODE_NO_WARNINGS === "1" || flags.includes("--no-warnings");
}
