// Decides how a job is cancelled, and which runs count.

import { hasCode, problemOf } from "../connections/problems.js";
import { LeaseLostError, TimedOutError } from "../errors.js";
import type { Work } from "../lease.js";
import { Cancellation } from "../leases/cancellation.js";
import { HeldLease } from "../leases/held-lease.js";
import type { Keeper } from "../leases/keeper.js";
import { enclose } from "../leases/nesting.js";
import { noteThrownByWork } from "../leases/not-acquired.js";
import { Watchdog } from "../leases/watchdog.js";
import { onAbort } from "../runtime/abort.js";
import { now, setAlarm } from "../runtime/clock.js";
import { DAY, OVERTIME_QUIET } from "../runtime/limits.js";
import type { Log } from "../runtime/log.js";
import { Scope } from "../runtime/scope.js";
import { isAbort, isError, unwrapLoss } from "../runtime/thrown.js";

/**
 * `terminated` means that the job has seen its cancellation, even if it has then returned without an
 * error, or that it was aborted by a signal of its own. `reason` is set if the client has stopped it.
 */
export type JobEnd<T> =
  | { outcome: "succeeded"; result: T }
  | { outcome: "failed" | "terminated" | "timed_out"; error: unknown; reason?: string };

export const LOSS = "lease lost";

/** Runs a job under its lease. The caller must then give that up. */
export async function execute<T>(keeper: Keeper, key: string, job: Work<T>): Promise<JobEnd<T>> {
  const { terms, session } = keeper.claimant;
  const { name, token } = keeper.grant;
  const cancellation = new Cancellation(keeper);
  using caller = new Scope().follow(terms.signal, terms.finishWithinMs ?? 0);
  const closing = session.closingSignal(terms.finishWithinMs);
  const cancel = (): void => {
    // Programs limit the wait with `AbortSignal.timeout`, and their jobs may take longer.
    const isTimeout = isError(caller.reason) && caller.reason.name === "TimeoutError";
    if (closing.aborted || (caller.aborted && !isTimeout))
      cancellation.abort(
        session.isClosing ? new LeaseLostError(name, token, "closed") : caller.reason,
      );
  };
  cancel();
  using callerListener = onAbort(caller, cancel);
  using closingListener = onAbort(closing, cancel);
  using limit = terms.maxTimeMs
    ? new TimeLimit(terms.maxTimeMs, `the run of "${name}" for ${key}`, session.log, cancellation)
    : undefined;
  const stop = limit?.scope ?? cancellation;
  const ending = new Scope(cancellation.ending, stop);
  ending.checkOnRead(() => stop.aborted);
  const lease = new HeldLease(keeper, stop, ending);
  // Unlike `aborted`, `reason` does not read the clock, so a job that blocks the event loop until it
  // returns has not been stopped. The job's own release of its lease is no stop either.
  const wasStopped = (): boolean =>
    stop.reason !== (keeper.isGivenUp ? keeper.endReason : undefined);
  try {
    stop.throwIfAborted();
    using watchdog = new Watchdog(keeper, stop);
    const result = await enclose(keeper, job, lease);
    // The job can also read the caller's own signal.
    const isVisible = stop.hasSignal || ending.hasSignal || stop.reason === caller.reason;
    if (wasStopped() && (isVisible || HeldLease.hasShownEnd(lease))) throw stop.reason;
    return { outcome: "succeeded", result };
  } catch (error) {
    noteThrownByWork(error);
    const { reason } = stop;
    if (reason instanceof TimedOutError && reason !== cancellation.reason) {
      if (error !== reason && !isAbort(error)) reason.cause = error;
      return { outcome: "timed_out", error: reason, reason: limit?.reason };
    }
    if (keeper.loss || wasStopped())
      return { outcome: "terminated", error: unwrapLoss(error), reason: whyStopped(keeper, stop) };
    const outcome = isAbort(error) || caller.aborted ? "terminated" : "failed";
    return { outcome, error: unwrapLoss(error) };
  }
}

/** The cluster stores this text, and acts on it. */
function whyStopped(keeper: Keeper, { reason }: Scope): string {
  if (!(reason instanceof LeaseLostError) || reason.why === "closed") return "shutdown";
  // The client may have learned of a revoke only after the stop margin.
  const isEnding = hasCode(problemOf(keeper.ending.reason), "ending");
  return reason.why === "revoked" || isEnding ? "revoked" : LOSS;
}

// The time limit of a job. JavaScript cannot interrupt a job, so a warning may be the only sign
// that the job hangs.

const UNITS = { d: DAY, h: 3_600_000, m: 60_000, s: 1_000 };

/** Exists while the job runs. */
class TimeLimit {
  /** Aborts at the limit, or with the job's other cancellations. */
  readonly scope: Scope;
  readonly reason: string;
  readonly #end: number;
  /** Undefined once the limit was noticed, or the job has ended. */
  #alarm: Disposable | undefined;

  /** `run` names the job and its key. */
  constructor(
    private readonly ms: number,
    private readonly run: string,
    private readonly log: Log,
    cancellation: Scope,
  ) {
    const [unit, size] = Object.entries(UNITS).find(([, size]) => ms % size === 0) ?? ["ms", 1];
    this.reason = `time limit of ${ms / size}${unit}`;
    this.#end = now() + ms;
    this.#alarm = setAlarm(this.#end, () => this.#check(), { ref: false });
    this.scope = new Scope(cancellation);
    this.scope.checkOnRead(() => cancellation.aborted || this.#check());
  }

  #check(): void {
    if (!this.#alarm || now() < this.#end) return;
    this.#disarm();
    this.log.warn(
      "TENURE_TIME_LIMIT",
      `${this.run} has reached its ${this.reason}: lease.signal is aborted, and the client ` +
        "releases nothing until the job ends",
    );
    const message = `the job has timed out: maxTimeMs limits a run to ${this.ms} ms`;
    this.scope.abort(new TimedOutError(message));
  }

  #disarm(): void {
    this.#alarm?.[Symbol.dispose]();
    this.#alarm = undefined;
  }

  /** Warns if the job, which has just ended, was late. */
  [Symbol.dispose](): void {
    const hasBlocked = this.#alarm !== undefined;
    this.#disarm();
    const lateMs = Math.floor(now() - this.#end);
    if (lateMs < OVERTIME_QUIET) return;
    const cause = hasBlocked
      ? "It blocked the event loop, so the limit could not cancel it"
      : "It ignored its cancellation: pass lease.signal to the work";
    this.log.warn(
      "TENURE_TIME_LIMIT",
      `${this.run} has ended ${lateMs} ms after its ${this.reason}. ${cause}`,
    );
  }
}
