import { hasCode, refusalOf } from "../connections/problems.js";
import { LeaseLostError, OtherClusterError } from "../errors.js";
import type { Lease, Work } from "../lease.js";
import { Cancellation } from "../leases/cancellation.js";
import { HeldLease } from "../leases/held-lease.js";
import type { Keeper } from "../leases/keeper.js";
import { enclose } from "../leases/nesting.js";
import { noteThrownByWork } from "../leases/not-acquired.js";
import { watch } from "../leases/watch.js";
import type { Schemas } from "../messages.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, CAMPAIGN_PAUSE_MAX } from "../runtime/limits.js";
import { isError, traceOf } from "../runtime/thrown.js";
import { warn } from "../runtime/warnings.js";

type TermEnd<T> =
  | { outcome: "returned"; result?: T }
  | { outcome: "failed"; error: unknown }
  | { outcome: "cancelled" };

/** One term of `lead`: the work under one grant, and a watch for the revoke of that grant. */
export class Term {
  readonly lease: Lease;
  /** Aborts when the work must stop. */
  readonly #cancellation: Cancellation;

  constructor(
    readonly keeper: Keeper,
    shutdown: AbortSignal,
  ) {
    this.#cancellation = new Cancellation(keeper, [keeper.ending.signal, shutdown]);
    const { signal } = this.#cancellation;
    this.lease = new HeldLease(keeper, { signal }, { signal });
  }

  cancel(reason: Error): void {
    this.#cancellation.abort(reason);
  }

  /** Runs the work, and logs its failure. Throws only an `OtherClusterError` that has cancelled it. */
  async run<T>(work: Work<T>): Promise<TermEnd<T>> {
    const { signal } = this.#cancellation;
    if (signal.aborted) return { outcome: "cancelled" };
    void this.#watch(this.keeper.scope.signal);
    try {
      const result = await enclose(this.keeper, work, this.lease);
      if (!this.#wasCancelled()) return { outcome: "returned", result };
    } catch (error) {
      noteThrownByWork(error);
      const hasFailed = !signal.aborted || !this.#isCancellation(error);
      if (hasFailed) this.#logFailure(error);
      if (!this.#wasCancelled())
        return hasFailed ? { outcome: "failed", error } : { outcome: "returned" };
    }
    if (signal.reason instanceof OtherClusterError) throw signal.reason;
    return { outcome: "cancelled" };
  }

  #logFailure(error: unknown): void {
    const work = this.#wasCancelled() ? "cancelled work" : "work";
    warn("TENURE_WORK_FAILED", `the ${work} of "${this.lease.name}" has failed: ${traceOf(error)}`);
  }

  /** The work's own release of its lease also aborts the signal, but is no cancellation. */
  #wasCancelled(): boolean {
    const { signal } = this.#cancellation;
    return (
      signal.aborted &&
      (signal.reason instanceof LeaseLostError || signal.reason !== this.keeper.scope.signal.reason)
    );
  }

  #isCancellation(error: unknown): boolean {
    const reasons: unknown[] = [this.#cancellation.signal.reason, this.keeper.scope.signal.reason];
    return isError(error) && (error.name === "AbortError" || reasons.includes(error));
  }

  /**
   * Reports a revoke before the next extend does, and cancels the work if every endpoint belongs to
   * another cluster. Any other failure here only delays the notice.
   */
  async #watch(signal: AbortSignal): Promise<void> {
    const { session } = this.keeper.claimant;
    const { name, token } = this.lease;
    for (
      let pause = BACKOFF_MIN;
      !signal.aborted;
      pause = Math.min(2 * pause, CAMPAIGN_PAUSE_MAX)
    ) {
      try {
        const {
          held,
          last_end,
          revision: after,
        } = await session.get(name, signal, { isWaiting: true });
        if (held?.token === token && held.ending !== undefined) this.#onRevoke(held.ending);
        if (last_end?.token === token) this.#onEnd(last_end);
        const since = now();
        try {
          for await (const event of watch(session, { name, after, signal }, { isPassive: true })) {
            if ("ending" in event && event.ending.token === token)
              this.#onRevoke(event.ending.reason);
            if ("ended" in event && event.ended.token === token) this.#onEnd(event.ended);
          }
        } finally {
          if (now() - since > pause) pause = BACKOFF_MIN; // A proxy may close every idle stream.
        }
      } catch (error) {
        if (error instanceof OtherClusterError) return this.cancel(error);
        if (hasCode(refusalOf(error), "forbidden")) return;
      }
      await sleepUntil(now() + pause, signal);
    }
  }

  #onRevoke(reason: string): void {
    const { name, token } = this.lease;
    const why = reason ? ` (${reason})` : "";
    const message = `lease "${name}" with token ${token} was revoked${why}: stop the work`;
    this.keeper.notify({ code: "ending", message });
  }

  #onEnd(end: Schemas["End"]): void {
    this.keeper.notify({ code: "lost", end, message: end.reason || "the grant has ended" });
  }
}
