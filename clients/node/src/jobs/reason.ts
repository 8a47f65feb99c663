// Says in a few words why an attempt was cancelled. The cluster stores this text.

import { hasCode, problemOf } from "../connections/problems.js";
import { LeaseLostError } from "../errors.js";
import type { Keeper } from "../leases/keeper.js";
import { DAY } from "../runtime/limits.js";

const UNITS = { d: DAY, h: 3_600_000, m: 60_000, s: 1_000 };

/** `cause` is the reason of the job's signal. */
export function cancellationReason(keeper: Keeper, cause: unknown): string {
  if (!(cause instanceof LeaseLostError) || cause.why === "closed") return "shutdown";
  // The client may have learned of a revoke only after the stop margin.
  const isEnding = hasCode(problemOf(keeper.ending.signal.reason), "ending");
  return cause.why === "revoked" || isEnding ? "revoked" : "lease lost";
}

export function timeLimitReason(ms: number): string {
  const [unit, length] = Object.entries(UNITS).find(([, length]) => ms % length === 0) ?? ["ms", 1];
  return `time limit of ${ms / length}${unit}`;
}
