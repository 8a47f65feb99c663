// Inspects and describes thrown values. A program can throw any value, not only an Error.

import { LeaseLostError, TenureError } from "../errors.js";

/** Returns a copy of the error, with its class and fields, whose message begins with `context`. */
export function withContext(error: unknown, context: string): unknown {
  if (!(error instanceof TenureError)) return error;
  const copy = new TenureError(`${context}: ${error.message}`);
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object);
  return Object.assign(copy, error);
}

/** Reads from a value that the program has thrown, whose getters and `toString` can throw too. */
export function orElse<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

export function messageOf(error: unknown): string {
  return orElse("(an unprintable value)", () => {
    // A host with several addresses fails with an AggregateError that has no message.
    if (error instanceof AggregateError) return error.errors.map(messageOf).join(", ");
    return String(isError(error) ? error.message : error);
  });
}

/**
 * Describes an error of the program's work. Its stack alone can lack the cause: `fetch` and database
 * drivers put a refused connection into `cause`, or into an AggregateError without a message.
 */
export function traceOf(error: unknown): string {
  if (!isError(error)) return messageOf(error);
  return orElse(messageOf(error), () => {
    const cause = error instanceof AggregateError ? error : error.cause;
    return (error.stack || error.message) + (cause ? `\ncaused by: ${messageOf(cause)}` : "");
  });
}

/** Unlike `instanceof`, also accepts the errors of Node.js itself inside the sandbox of Jest. */
export function isError(error: unknown): error is Error {
  return typeof error === "object" && error !== null && "name" in error && "message" in error;
}

export function isAbort(error: unknown): error is Error {
  return orElse(false, () => isError(error) && error.name === "AbortError");
}

/** Node.js wraps the reason of an aborted signal in an AbortError. */
export function unwrapLoss(error: unknown): unknown {
  return isAbort(error) && error.cause instanceof LeaseLostError ? error.cause : error;
}
