import type { Problem } from "./wire.js";

type Code = Problem["code"];

/** The base class of this package's errors. */
export class TenureError extends Error {
  override name = this.constructor.name;
  /** The last error response, if any. */
  readonly problem: Problem | undefined;
  /** The code of `problem`, such as `still_held`. */
  readonly code: Code | undefined;

  constructor(message: string, problem?: Problem) {
    super(message);
    this.problem = problem;
    this.code = problem?.code;
  }
}

/** The cluster refused the call. `code` has the reason. */
export class RefusedError extends TenureError {}

/** An argument or the configuration is wrong. A retry cannot succeed. */
export class UsageError extends TenureError {}

/** Nothing was done. A retry is safe. */
export class UnavailableError extends TenureError {}

/**
 * The call may have taken effect, or may still do so. `problem` describes only one attempt. If a
 * failed lock call has won a grant, the client releases it.
 */
export class UnknownOutcomeError extends TenureError {}

/**
 * Every endpoint belongs to another cluster, as after a restore. The client never switches, so a
 * retry cannot succeed: restart the program.
 */
export class OtherClusterError extends TenureError {
  constructor(
    /** The id of the client's cluster. */
    readonly expected: string,
    /** The id of the cluster at one of the endpoints. */
    readonly found: string,
  ) {
    super(
      `every endpoint belongs to another cluster (${found}), but this client uses cluster ` +
        `${expected}, and never switches: restart the program`,
    );
  }
}

/** `maxTimeMs` has cancelled a job. If the job then threw an error of its own, that is `cause`. */
export class TimedOutError extends TenureError {}

/** A lease ended before its holder released it. */
export class LeaseLostError extends TenureError {
  /**
   * `unheard` if no extend succeeded in time, `refused` if the cluster refused to extend, `closed`
   * after `client.close()`, an end that the cluster reported (`expired`, `revoked` …), or `lost` if
   * the cluster gave no details.
   */
  readonly why: string;

  constructor(
    readonly leaseName: string,
    readonly token: bigint,
    reason: Problem | "closed" | "unheard",
    cause?: string,
  ) {
    const [why, detail] = explainLoss(token, reason);
    super(
      `lease "${leaseName}" with token ${token} is lost (${why}): ${detail}` +
        (cause ? `; ${cause}` : ""),
      typeof reason === "string" ? undefined : reason,
    );
    this.why = why;
  }
}

function explainLoss(token: bigint, reason: Problem | "closed" | "unheard"): [string, string] {
  if (reason === "closed") return [reason, "the client is closed"];
  if (reason === "unheard") return [reason, "no extend succeeded in time"];
  if (reason.end?.token === token) return [reason.end.why, reason.message];
  if (reason.code === "ending") return ["revoked", reason.message];
  return [isGone(reason) ? "lost" : "refused", reason.message];
}

export function hasCode(problem: Problem | undefined, ...codes: Code[]): boolean {
  return problem !== undefined && codes.includes(problem.code);
}

export function isGone(problem?: Problem): boolean {
  return hasCode(problem, "lost", "stale_token", "not_yours");
}

export function isLocked(problem?: Problem): boolean {
  return hasCode(problem, "held", "still_held", "queued", "cooldown", "ending");
}

export function isMalformed(problem?: Problem): boolean {
  return hasCode(problem, "bad_request", "bad_name", "too_large", "not_found");
}

/** Whether a job has finished, and has released the lease with a cooldown. */
export function isDone(problem?: Problem): boolean {
  return problem?.code === "cooldown" && problem.end?.why === "released";
}

const OTHER_REFUSALS: Code[] = [
  "not_waiting",
  "full",
  "version",
  "conflict",
  "members",
  "compacted",
  "unauthenticated",
  "forbidden",
];
const UNAVAILABLE: Code[] = [
  "overloaded",
  "late",
  "behind",
  "no_leader",
  "draining",
  "stopping",
  "disk_full",
  "disk_stalled",
];

function classOf(problem?: Problem): typeof TenureError {
  if (isLocked(problem) || isGone(problem) || hasCode(problem, ...OTHER_REFUSALS))
    return RefusedError;
  if (isMalformed(problem) || hasCode(problem, "bad_ttl", "index_ahead")) return UsageError;
  return hasCode(problem, ...UNAVAILABLE) ? UnavailableError : UnknownOutcomeError;
}

export function errorFor(problem: Problem): TenureError {
  return new (classOf(problem))(problem.message, problem);
}

export function usageError(message: string, code: Code = "bad_request"): UsageError {
  return new UsageError(message, { code, message });
}

/** Returns a copy of the error, with its class and fields, whose message begins with `context`. */
export function withContext(error: unknown, context: string): unknown {
  if (!(error instanceof TenureError)) return error;
  const copy = new TenureError(`${context}: ${error.message}`);
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error) as object);
  return Object.assign(copy, error);
}

export function problemOf(error: unknown): Problem | undefined {
  return error instanceof TenureError ? error.problem : undefined;
}

/** The refusal in an error, even if the outcome of the whole call is unknown. */
export function refusalOf(error: unknown): Problem | undefined {
  const problem = problemOf(error);
  return [RefusedError, UsageError].includes(classOf(problem)) ? problem : undefined;
}

export function isTransient(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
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
