import { OtherClusterError } from "../errors.js";
import type { Lease, Work } from "../lease.js";
import { Cancellation } from "../leases/cancellation.js";
import { HeldLease } from "../leases/held-lease.js";
import type { Handover, Keeper } from "../leases/keeper.js";
import { enclose } from "../leases/nesting.js";
import { Watchdog } from "../leases/watchdog.js";
import type { LeaseEvent, LeaseState, Schemas } from "../messages.js";
import type { TermOptions } from "../options.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { failureReason } from "../runtime/failure.js";
import { CALL_FINISH, PERIOD_MAX, RESTART_DEFAULT } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { isAbort, traceOf } from "../runtime/thrown.js";
import { type Terms, checkRange, parseWorkTerms } from "../settings/arguments.js";
import { keepWatching } from "./revokes.js";

type TermEnd<T> =
  | { outcome: "returned"; result?: T }
  | { outcome: "failed"; error: unknown }
  | { outcome: "cancelled" };

/** The options that `lead` and `shards` have besides `SERVICE_OPTIONS`. */
export const TERM_OPTIONS = ["everyMs", "restartAfterMs"];

export function parseTermOptions(options: TermOptions): Terms {
  const { everyMs, restartAfterMs = RESTART_DEFAULT } = options;
  checkRange("restartAfterMs", restartAfterMs, 0, PERIOD_MAX);
  const terms = { ...parseWorkTerms(options, ...TERM_OPTIONS), restartAfterMs, standby: true };
  if (everyMs === undefined) return terms;
  checkRange("everyMs", everyMs, 0, PERIOD_MAX);
  // Without a timer between them, the calls could starve the extends.
  return { ...terms, everyMs: Math.max(everyMs, 1), finishWithinMs: CALL_FINISH };
}

/** The value of a lease whose work has failed. The cluster shows such grants. */
export function failureValue(error: unknown): string {
  return `failing: ${failureReason(error)}`;
}

/** One term of `lead` or `shards`: the work under one grant, which stops at a revoke. */
export class Term {
  readonly lease: Lease;
  /** Aborts when no further call of the work may start. A running call may still get time. */
  protected readonly stopping: Scope;
  /** Aborts when the running call must stop. */
  readonly #cancellation: Cancellation;

  constructor(
    readonly keeper: Keeper,
    shutdown: AbortSignal,
  ) {
    const cancellation = new Cancellation(keeper);
    this.stopping = new Scope(cancellation, shutdown);
    this.stopping.checkOnRead(() => cancellation.aborted);
    this.#cancellation = cancellation.follow(this.stopping, this.terms.finishWithinMs ?? 0);
    this.lease = new HeldLease(keeper, cancellation, cancellation.ending);
  }

  protected get terms(): Terms {
    return this.keeper.claimant.terms;
  }

  /** Asks the work to stop, and gives it no time to finish. */
  cancel(reason: Error): void {
    this.#cancellation.abort(reason);
  }

  /** Runs the work of a leader. Throws as `run` does. */
  async lead<T>(work: Work<T>): Promise<TermEnd<T>> {
    void this.#watch(this.keeper.scope.signal);
    const end = await this.run(async () => {
      const { everyMs } = this.terms;
      if (everyMs === undefined) return this.call(work);
      do await this.call(work);
      while (await sleepUntil(now() + everyMs, this.stopping));
      return undefined;
    });
    if (end.outcome === "failed" && !this.keeper.programValue)
      await this.setValue(failureValue(end.error));
    return end;
  }

  /**
   * Runs `calls`, which calls the work, and logs its failure. Throws only an `OtherClusterError`
   * that has cancelled it.
   */
  protected async run<T>(calls: () => Promise<T | undefined>): Promise<TermEnd<T>> {
    if (this.stopping.aborted) return { outcome: "cancelled" };
    try {
      const result = await calls();
      if (!this.#wasCancelled()) return { outcome: "returned", result };
    } catch (error) {
      const hasFailed = !this.#isCancellation(error);
      if (hasFailed) this.#logFailure(error);
      if (!this.#wasCancelled())
        return hasFailed ? { outcome: "failed", error } : { outcome: "returned" };
    }
    const { reason } = this.stopping;
    if (reason instanceof OtherClusterError) throw reason;
    return { outcome: "cancelled" };
  }

  /** Calls the work once. `stopping` must not have aborted. */
  protected async call<T>(work: Work<T>): Promise<T> {
    using watchdog = new Watchdog(this.keeper, this.#cancellation);
    return await enclose(this.keeper, work, this.lease);
  }

  /** Sets a value of the client's own, and returns whether the cluster has confirmed it. */
  protected setValue(value: string): Promise<boolean> {
    const deadline = this.keeper.claimant.session.deadline();
    return this.keeper.extend(deadline, this.stopping, { value }).then(
      () => true,
      () => false,
    );
  }

  #logFailure(error: unknown): void {
    const work = this.#wasCancelled() ? "cancelled work" : "work";
    this.keeper.claimant.session.log.error(
      "TENURE_WORK_FAILED",
      `the ${work} of "${this.lease.name}" has failed: ${traceOf(error)}`,
    );
  }

  /** The work's own release of its lease also aborts the signal, but is no cancellation. */
  #wasCancelled(): boolean {
    const { stopping, keeper } = this;
    return stopping.aborted && !(keeper.isGivenUp && stopping.reason === keeper.endReason);
  }

  #isCancellation(error: unknown): boolean {
    const { aborted, reason, ending } = this.#cancellation;
    const reasons = [reason, ending.reason, this.keeper.endReason];
    return aborted && (isAbort(error) || (error !== undefined && reasons.includes(error)));
  }

  /** Acts on a state of the lease, if that shows a revoke or the end of this grant. */
  noteState({ held, last_end }: LeaseState): void {
    const { token } = this.lease;
    if (held?.token === token && held.ending !== undefined) this.#onRevoke(held.ending);
    if (last_end?.token === token) this.#onEnd(last_end);
  }

  /** The same for an event. */
  noteEvent(event: LeaseEvent): void {
    const { token } = this.lease;
    if ("ending" in event && event.ending.token === token) this.#onRevoke(event.ending.reason);
    if ("ended" in event && event.ended.token === token) this.#onEnd(event.ended);
  }

  /** Also cancels the work if every endpoint belongs to another cluster. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { session } = this.keeper.claimant;
    const { name } = this.lease;
    const read = async (): Promise<bigint> => {
      const state = await session.get(name, signal, { isWaiting: true });
      this.noteState(state);
      return state.revision;
    };
    const error = await keepWatching(session, { name, signal }, read, (event) =>
      this.noteEvent(event),
    );
    if (error) this.cancel(error);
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

/** Gives a grant up after its work. Never rejects. */
export async function endTerm(keeper: Keeper, handover?: Handover): Promise<void> {
  const { session } = keeper.claimant;
  // The release continues in the background if it fails, or cannot reach its cluster.
  const release = keeper.giveUp(handover).catch(() => {});
  if (!session.cluster.otherCluster()) await session.shutdownBudget.spend(release);
}
