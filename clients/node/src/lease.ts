import { now } from "./clock.js";
import { LeaseLostError } from "./errors.js";
import type { Keeper } from "./keeper.js";
import { parseName } from "./options.js";

/** A function that runs under a lease. It must stop when `lease.signal` aborts. */
export type Work<T> = (lease: Lease) => T | Promise<T>;

/** Ignores a failed release, which continues in the background. Does not ignore a lost lease. */
export function throwIfLost(error: unknown): void {
  if (error instanceof LeaseLostError) throw error;
}

/** A lease that this process has won. The client extends it until it is released or lost. */
export class Lease implements AsyncDisposable {
  /** The name in Unicode NFC. For a slot of a pool, that is `POOL/SLOT`. */
  readonly name: string;
  readonly holder: string;
  /**
   * The fencing token, which is higher than that of every earlier grant. Show it to each protected
   * resource before the first read, and with every write.
   */
  readonly token: bigint;
  /** The number of the slot, if the lease belongs to a pool. */
  readonly slot: number | undefined;
  /**
   * Aborts when the lease can no longer be relied on. The reason is a `LeaseLostError`, or an
   * `AbortError` after a release. `aborted` and `throwIfAborted()` read the clock.
   */
  readonly signal: AbortSignal;
  readonly #keeper: Keeper;

  constructor(keeper: Keeper) {
    this.name = keeper.grant.name.normalize();
    this.holder = keeper.claimant.terms.holder;
    this.token = keeper.grant.token;
    this.slot = keeper.grant.slot ?? undefined;
    this.signal = keeper.scope.signal;
    this.#keeper = keeper;
  }

  /** Whether this process may act as the holder now. Once false, it stays false. */
  get held(): boolean {
    return this.#keeper.check();
  }

  /** How long the lease stays held if no further extend succeeds. */
  get remainingMs(): number {
    return this.held ? Math.max(this.#keeper.safeUntil - now(), 0) : 0;
  }

  /** The time since this process won the lease, or 0 if the lease has ended. */
  get heldForMs(): number {
    return this.held ? now() - this.#keeper.since : 0;
  }

  /** Changes the text that readers of the lease see. Needs cluster version 3. */
  setValue(value: string): Promise<void> {
    return this.#keeper.extend(this.#keeper.claimant.session.deadline(), this.signal, { value });
  }

  /**
   * Aborts `signal`, and then releases the lease. Rejects with a `LeaseLostError` if the lease was
   * lost before. If the cluster does not respond, it rejects, and the release continues in the
   * background. A second call sends nothing, and has the outcome of the first.
   */
  release(): Promise<void> {
    return this.#keeper.giveUp();
  }

  /**
   * Like `release`, but hands the lease to a holder that waits in its queue. If the cluster refuses
   * the transfer, the client releases the lease.
   */
  async transfer(to: string): Promise<void> {
    this.signal.throwIfAborted();
    await this.#keeper.giveUp({ successor: parseName("successor", to) });
  }

  /** Releases the lease. Rejects only if the lease was lost. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release().catch(throwIfLost);
  }
}
