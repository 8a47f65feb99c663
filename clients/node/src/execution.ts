// What all kinds of job share: how they are cancelled, and which runs count.

import { Cancellation } from "./cancellation.js";
import { now, sleepUntil } from "./clock.js";
import { enclose } from "./enclosure.js";
import { LeaseLostError, TimedOutError, isError } from "./errors.js";
import { HeldLease } from "./held.js";
import type { Keeper } from "./keeper.js";
import type { Work } from "./lease.js";
import { isAbort, unwrapLoss } from "./lock.js";
import type { Terms } from "./options.js";
import { Scope } from "./scope.js";
import type { Session } from "./session.js";

/** `terminated` means that the job was cancelled, even if it has then returned without an error. */
export type JobEnd<T> =
  | { outcome: "succeeded"; result: T }
  | { outcome: "failed" | "terminated" | "timed_out"; error: unknown };

/** Runs the whole call of a job, with terms whose signal also aborts when `close` begins. */
export async function superviseJob<T>(
  session: Session,
  terms: Terms,
  call: (terms: Terms) => Promise<T>,
): Promise<T> {
  using scope = new Scope(terms.signal, session.closing.signal);
  try {
    return await session.supervise(call({ ...terms, signal: scope.signal }));
  } catch (error) {
    if (session.isClosing) await session.delayRejection();
    throw error;
  }
}

/** Returns the signal that cancels a job. `terms` are those from `superviseJob`. */
export function jobSignal(keeper: Keeper, { signal }: Terms, marker?: Keeper): AbortSignal {
  const { name, token } = keeper.grant;
  const cancellation = new Cancellation(keeper, [], marker);
  const closing = new Scope(keeper.claimant.session.closing.signal, cancellation.signal);
  const cancel = (): void => {
    const reason: unknown = signal?.reason;
    // Programs limit the wait with `AbortSignal.timeout`, and their jobs may take longer.
    const isTimeout = isError(reason) && reason.name === "TimeoutError";
    if (keeper.claimant.session.isClosing)
      cancellation.abort(new LeaseLostError(name, token, "closed"));
    else if (signal?.aborted && !isTimeout) cancellation.abort(reason);
  };
  cancel();
  signal?.addEventListener("abort", cancel);
  closing.signal.addEventListener("abort", cancel);
  if (marker) keeper.follow(marker);
  return cancellation.signal;
}

/** Returns a signal that also aborts after `ms`. */
function withMaxTime(signal: AbortSignal, ms: number): AbortSignal {
  const end = now() + ms;
  const scope = new Scope(signal);
  const check = (): void => {
    if (!signal.aborted && now() >= end)
      scope.abort(new TimedOutError(`the job has timed out: maxTimeMs limits a run to ${ms} ms`));
  };
  scope.checkOnRead(check);
  void sleepUntil(end, signal).then(check);
  return scope.signal;
}

/** Runs a job with its `jobSignal`. The caller must then give up the leases. */
export async function execute<T>(
  keeper: Keeper,
  terms: Terms,
  cancellation: AbortSignal,
  job: Work<T>,
): Promise<JobEnd<T>> {
  const signal = terms.maxTimeMs ? withMaxTime(cancellation, terms.maxTimeMs) : cancellation;
  const ending = new Scope(keeper.ending.signal, signal);
  ending.checkOnRead(() => signal.aborted);
  // Unlike `aborted`, `reason` does not read the clock: a margin that the job has not seen does not
  // count. Neither does the job's own release of its lease.
  const wasCancelled = (): boolean =>
    keeper.loss !== undefined || signal.reason !== keeper.scope.signal.reason;
  try {
    signal.throwIfAborted();
    const result = await enclose(keeper, job, new HeldLease(keeper, signal, ending.signal));
    if (wasCancelled()) throw signal.reason;
    return { outcome: "succeeded", result };
  } catch (error) {
    const reason: unknown = signal.reason;
    if (reason instanceof TimedOutError && reason !== cancellation.reason) {
      if (error !== reason && !isAbort(error)) reason.cause = error;
      return { outcome: "timed_out", error: reason };
    }
    const wasAborted = isAbort(error) || terms.signal?.aborted;
    const outcome = wasCancelled() || wasAborted ? "terminated" : "failed";
    return { outcome, error: unwrapLoss(error) };
  } finally {
    keeper.releasesOnLoss = true;
  }
}
