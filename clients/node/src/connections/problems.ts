// Classifies the error responses of the cluster by their codes.

import {
  type Code,
  GONE,
  RefusedError,
  TenureError,
  UnavailableError,
  UnknownOutcomeError,
  UsageError,
} from "../errors.js";
import type { Problem } from "../messages.js";

export function hasCode(problem: Problem | undefined, ...codes: Code[]): boolean {
  return problem !== undefined && codes.includes(problem.code);
}

export function isGone(problem?: Problem): boolean {
  return hasCode(problem, ...GONE);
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
