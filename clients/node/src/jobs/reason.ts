// Says in a few words why an attempt did not succeed. The cluster stores this text, so it has a
// message, which can hold secrets, only on request.

import { hasCode, problemOf } from "../connections/problems.js";
import { LeaseLostError } from "../errors.js";
import type { Keeper } from "../leases/keeper.js";
import { CAUSES_MAX, DAY, REASON_PART_MAX } from "../runtime/limits.js";
import { isError, messageOf, orElse } from "../runtime/thrown.js";

const UNITS = { d: DAY, h: 3_600_000, m: 60_000, s: 1_000 };

export function failureReason(error: unknown, withMessage = false): string {
  const type = orElse("Error", () => shorten(typeOf(error)));
  const message = withMessage && shorten(messageOf(error));
  return message ? `${type}: ${message}` : type;
}

/** `cause` is the reason of the job's signal. */
export function cancellationReason(keeper: Keeper, cause: unknown): string {
  if (!(cause instanceof LeaseLostError) || cause.why === "closed") return "shutdown";
  // After a revoke, the stop margin cancels the job before the grant ends.
  const isEnding = hasCode(problemOf(keeper.ending.signal.reason), "ending");
  return cause.why === "revoked" || isEnding ? "revoked" : "lease lost";
}

export function timeLimitReason(ms: number): string {
  const [unit, length] = Object.entries(UNITS).find(([, length]) => ms % length === 0) ?? ["ms", 1];
  return `time limit of ${ms / length}${unit}`;
}

function typeOf(error: unknown, depth = 0): string {
  if (!isError(error)) return typeof error;
  // A subclass inherits the name "Error", unless it sets its own.
  const type = /^(error)?$/i.test(error.name) ? error.constructor.name || "Error" : error.name;
  if (type !== "Error" && type !== "AggregateError") return type;
  // The system errors of Node.js have no classes, but codes such as ECONNREFUSED.
  const { code } = error as NodeJS.ErrnoException;
  if (code && /^E[A-Z0-9_]+$/.test(code)) return code;
  return isError(error.cause) && depth < CAUSES_MAX ? typeOf(error.cause, depth + 1) : type;
}

/** Cuts between characters, and replaces lone surrogates, which a member would refuse. */
function shorten(text: string): string {
  const buffer = Buffer.alloc(REASON_PART_MAX);
  return buffer.toString("utf8", 0, buffer.write(text));
}
