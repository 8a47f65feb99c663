// Decides how a job is cancelled, and which runs count.

import { LeaseLostError, TimedOutError } from "../errors.js";
import type { Work } from "../lease.js";
import { Cancellation } from "../leases/cancellation.js";
import { HeldLease } from "../leases/held-lease.js";
import type { Keeper } from "../leases/keeper.js";
import { enclose } from "../leases/nesting.js";
import { noteThrownByWork } from "../leases/not-acquired.js";
import type { Session } from "../leases/session.js";
import { Watchdog } from "../leases/watchdog.js";
import { Scope } from "../runtime/scope.js";
import { isAbort, isError, unwrapLoss } from "../runtime/thrown.js";
import type { Terms } from "../settings/arguments.js";
import { cancellationReason } from "./reason.js";
import { TimeLimit } from "./time-limit.js";

/**
 * `terminated` means that the job was cancelled, even if it has then returned without an error, or
 * that it was aborted by a signal of its own. `reason` is set if the client has cancelled it.
 */
export type JobEnd<T> =
  | { outcome: "succeeded"; result: T }
  | { outcome: "failed" | "terminated" | "timed_out"; error: unknown; reason?: string };

/** Runs the whole call of a job, with terms whose signal also aborts when `close` begins. */
export async function superviseJob<T>(
  session: Session,
  terms: Terms,
  call: (terms: Terms) => Promise<T>,
): Promise<T> {
  using scope = new Scope(terms.signal, session.closingSignal());
  try {
    return await session.supervise(call({ ...terms, signal: scope.signal }));
  } catch (error) {
    if (session.isClosing) await session.delayRejection();
    throw error;
  }
}

/** Returns the scope that cancels a job. `terms` are those from `superviseJob`. */
export function jobCancellation(
  keeper: Keeper,
  { signal, finishWithinMs }: Terms,
  marker?: Keeper,
): Cancellation {
  const { name, token } = keeper.grant;
  const cancellation = new Cancellation(keeper, marker);
  const { session } = keeper.claimant;
  const closing = new Scope(session.closingSignal(finishWithinMs), cancellation.signal);
  const cancel = (): void => {
    const reason: unknown = signal?.reason;
    // Programs limit the wait with `AbortSignal.timeout`, and their jobs may take longer.
    const isTimeout = isError(reason) && reason.name === "TimeoutError";
    if (closing.signal.aborted || (signal?.aborted && !isTimeout))
      cancellation.abort(session.isClosing ? new LeaseLostError(name, token, "closed") : reason);
  };
  cancel();
  signal?.addEventListener("abort", cancel);
  closing.signal.addEventListener("abort", cancel);
  if (marker) keeper.follow(marker);
  return cancellation;
}

/** Runs a job with its `jobCancellation`. The caller must then give up the leases. */
export async function execute<T>(
  keeper: Keeper,
  terms: Terms,
  cancellation: Cancellation,
  job: Work<T>,
  key: string,
): Promise<JobEnd<T>> {
  const run = `the run of "${keeper.grant.name}" for ${key}`;
  const { log } = keeper.claimant.session;
  using limit = terms.maxTimeMs
    ? new TimeLimit(terms.maxTimeMs, run, log, cancellation.signal)
    : undefined;
  const { signal } = limit?.scope ?? cancellation;
  const ending = new Scope(cancellation.ending, signal);
  ending.checkOnRead(() => signal.aborted);
  // Unlike `aborted`, `reason` does not read the clock: a margin that the job has not seen does not
  // count. Neither does the job's own release of its lease.
  const wasCancelled = (): boolean =>
    keeper.loss !== undefined || signal.reason !== keeper.scope.signal.reason;
  try {
    signal.throwIfAborted();
    using watchdog = new Watchdog(keeper, signal);
    const result = await enclose(keeper, job, new HeldLease(keeper, { signal }, ending));
    if (wasCancelled()) throw signal.reason;
    return { outcome: "succeeded", result };
  } catch (error) {
    noteThrownByWork(error);
    const reason: unknown = signal.reason;
    if (reason instanceof TimedOutError && reason !== cancellation.reason) {
      if (error !== reason && !isAbort(error)) reason.cause = error;
      return { outcome: "timed_out", error: reason, reason: limit?.reason };
    }
    if (wasCancelled()) {
      const why = cancellationReason(keeper, signal.reason);
      return { outcome: "terminated", error: unwrapLoss(error), reason: why };
    }
    const wasAborted = isAbort(error) || terms.signal?.aborted;
    const outcome = wasAborted ? "terminated" : "failed";
    return { outcome, error: unwrapLoss(error) };
  } finally {
    keeper.releasesOnLoss = true;
  }
}
