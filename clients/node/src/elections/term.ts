import { LeaseLostError, OtherClusterError } from "../errors.js";
import type { Lease, Work } from "../lease.js";
import { Cancellation } from "../leases/cancellation.js";
import { HeldLease } from "../leases/held-lease.js";
import type { Handover, Keeper } from "../leases/keeper.js";
import { enclose } from "../leases/nesting.js";
import { noteThrownByWork } from "../leases/not-acquired.js";
import type { LeaseEvent, LeaseState, Schemas } from "../messages.js";
import { isError, traceOf } from "../runtime/thrown.js";
import { warn } from "../runtime/warnings.js";
import { keepWatching } from "./revokes.js";

type TermEnd<T> =
  | { outcome: "returned"; result?: T }
  | { outcome: "failed"; error: unknown }
  | { outcome: "cancelled" };

/** One term of `lead` or `shards`: the work under one grant, which stops at a revoke. */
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

  /**
   * Runs the work, and logs its failure. Throws only an `OtherClusterError` that has cancelled it.
   * Unless the term `watches` its own lease, the caller passes it the lease's changes.
   */
  async run<T>(work: Work<T>, { watches }: { watches: boolean }): Promise<TermEnd<T>> {
    const { signal } = this.#cancellation;
    if (signal.aborted) return { outcome: "cancelled" };
    if (watches) void this.#watch(this.keeper.scope.signal);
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
