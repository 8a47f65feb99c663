import type { Shard } from "../lease.js";
import { onAbort } from "../runtime/abort.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { failureReason } from "../runtime/failure.js";
import { BACKOFF_MIN, SHARD_RECOVERY, SHARD_RESTART_DEFAULT } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { traceOf } from "../runtime/thrown.js";
import { warn } from "../runtime/warnings.js";
import { Term } from "./term.js";

export type ShardWork = (shard: Shard) => unknown;

/** The start of a shard's value while its work fails. The cluster counts such grants. */
const FAILURE_PREFIX = "failing: ";

/**
 * A term whose work starts again and again under the same grant. If a failure ended the term, a
 * broken worker would become the poorest, and attract healthy shards.
 */
export class ShardTerm extends Term {
  /** The last holder that a poll has named. The shard goes there when its work has ended. */
  successor: string | undefined;
  /** The published value: empty unless the work has failed, and undefined if it is unknown. */
  #value: string | undefined = "";
  /** Aborts when the work has ended for good. */
  readonly #running = new Scope();

  moveTo(holder: string): void {
    this.successor = holder;
    this.cancel(new DOMException(`shard "${this.lease.name}" moves to "${holder}"`, "AbortError"));
  }

  /**
   * Resolves when the term is cancelled, and its work has ended. Throws as `run` does.
   *
   * After a loss, a worker can get the slot again while the old work still runs. The new work waits
   * for those `earlier` terms.
   */
  async serve(work: ShardWork, earlier: ShardTerm[], shutdown: AbortSignal): Promise<void> {
    using running = this.#running;
    using listener = onAbort(this.lease.signal, () => void this.#warnIfSlow(running));
    for (const lost of earlier.splice(0)) {
      // The new grant may be the first sign of the loss.
      lost.keeper.notify({ code: "lost", message: "the grant has ended" });
      await sleepUntil(Infinity, lost.#running);
    }
    const { outcome } = await this.run(() => this.#repeat(work), { watches: false });
    if (outcome === "cancelled") return;
    // A waiter gets the slot again at once. Its term waits for this one, so the work cannot spin.
    warn("TENURE_SHARDS", `the work of shard "${this.lease.name}" has released its lease`);
    await sleepUntil(now() + this.#pause, shutdown);
  }

  get #pause(): number {
    const { restartAfterMs = SHARD_RESTART_DEFAULT } = this.keeper.claimant.terms;
    return Math.max(restartAfterMs, BACKOFF_MIN);
  }

  async #repeat(work: ShardWork): Promise<void> {
    const { name, signal } = this.lease;
    const pause = this.#pause;
    const again = `and starts again in ${pause} ms`;
    while (!signal.aborted) {
      let value = "";
      try {
        await this.#call(work);
        if (signal.aborted) return;
        warn("TENURE_SHARDS", `the work of shard "${name}" has returned, ${again}`);
      } catch (error) {
        if (signal.aborted) throw error;
        warn(
          "TENURE_WORK_FAILED",
          `the work of shard "${name}" has failed, ${again}: ${traceOf(error)}`,
        );
        value = FAILURE_PREFIX + failureReason(error);
      }
      await Promise.all([this.#publish(value), sleepUntil(now() + pause, signal)]);
    }
  }

  /** Runs the work once. If the work lasts, it no longer counts as failing. */
  async #call(work: ShardWork): Promise<void> {
    const running = new Scope();
    const recovery = this.#recover(running);
    try {
      await work(this.lease as Shard);
    } finally {
      running[Symbol.dispose]();
      await recovery;
    }
  }

  async #recover(running: Scope): Promise<void> {
    let pause = SHARD_RECOVERY;
    while (this.#value !== "" && (await sleepUntil(now() + pause, running, { ref: false }))) {
      await this.#publish("");
      pause = this.keeper.claimant.terms.ttlMs;
    }
  }

  async #publish(value: string): Promise<void> {
    if (value === this.#value) return;
    try {
      await this.keeper.extend(this.keeper.claimant.session.deadline(), this.lease.signal, {
        value,
      });
      this.#value = value;
    } catch {
      this.#value = undefined; // The end of the next call sends its value again.
    }
  }

  async #warnIfSlow(running: Scope): Promise<void> {
    const { ttlMs } = this.keeper.claimant.terms;
    if (!(await sleepUntil(now() + ttlMs, running, { ref: false }))) return;
    warn(
      "TENURE_SHARDS",
      `the work of shard "${this.lease.name}" still runs ${ttlMs} ms after its cancellation, so ` +
        "the shard cannot move: the work must stop when its signal aborts",
    );
  }
}
