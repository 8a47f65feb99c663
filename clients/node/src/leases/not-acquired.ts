// Tells a failure to take a lock from an error of the work under it.
//
// The class and the code cannot: a read inside the work fails with the same ones. So a lock call
// marks its own error, and the mark is removed when that error leaves a work that has started.

import { hasCode, isTransient } from "../connections/problems.js";
import { OtherClusterError, RefusedError } from "../errors.js";

const marked = new WeakSet<object>();

/**
 * Whether `lock`, `withLock`, `lockAll` or a `try` form of them failed to take its lease, so that
 * the work never started. The call was refused, the cluster was unavailable or is another one, or
 * the outcome is unknown.
 *
 * It is false for wrong use, a closed client, an aborted wait, a loss, and the errors of other
 * calls. It is also false for every error that a callback has thrown, even that of an inner lock.
 */
export function isNotAcquired(error: unknown): boolean {
  return marked.has(error as object);
}

/** Whether `isNotAcquired` is true because another caller holds the lease, or is ahead in its queue. */
export function isBusy(error: unknown): boolean {
  return (
    isNotAcquired(error) &&
    error instanceof RefusedError &&
    hasCode(error.problem, "held", "queued", "still_held")
  );
}

/**
 * Rethrows the error of a lock call. `signal` is the caller's, whose reason other calls share.
 * @internal
 */
export function throwNotAcquired(error: unknown, signal?: AbortSignal): never {
  const isOutcome =
    error instanceof RefusedError || error instanceof OtherClusterError || isTransient(error);
  if (isOutcome && error !== signal?.reason) marked.add(error as object);
  throw error;
}

/**
 * Notes that a work has thrown this error. Otherwise the failure of an inner lock would tell the
 * outer caller that its own work never started, and that a retry is safe.
 * @internal
 */
export function noteThrownByWork(error: unknown): void {
  marked.delete(error as object);
}
