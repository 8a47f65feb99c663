import type { Shard } from "../lease.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, SHARD_RECOVERY } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { traceOf } from "../runtime/thrown.js";
import { Term, failureValue } from "./term.js";

export type ShardWork = (shard: Shard) => unknown;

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
    this.stopping.abort(
      new DOMException(`shard "${this.lease.name}" moves to "${holder}"`, "AbortError"),
    );
  }

  /**
   * Resolves when the term is cancelled, and its work has ended. Throws as `run` does.
   *
   * After a loss, a worker can get the slot again while the old work still runs. The new work waits
   * for those `earlier` terms.
   */
  async serve(work: ShardWork, earlier: ShardTerm[], shutdown: AbortSignal): Promise<void> {
    using running = this.#running;
    for (const lost of earlier.splice(0)) {
      // The new grant may be the first sign of the loss.
      lost.keeper.notify({ code: "lost", message: "the grant has ended" });
      await sleepUntil(Infinity, lost.#running);
    }
    const { outcome } = await this.run(() => this.#repeat(work));
    if (outcome === "cancelled") return;
    // A waiter gets the slot again at once. Its term waits for this one, so the work cannot spin.
    const { log } = this.keeper.claimant.session;
    log.warn("TENURE_SHARDS", `the work of shard "${this.lease.name}" has released its lease`);
    await sleepUntil(now() + this.#pause, shutdown);
  }

  get #pause(): number {
    return Math.max(this.terms.restartAfterMs!, BACKOFF_MIN);
  }

  async #repeat(work: ShardWork): Promise<void> {
    const { stopping } = this;
    const { everyMs } = this.terms;
    const { log } = this.keeper.claimant.session;
    const subject = `the work of shard "${this.lease.name}"`;
    const again = `and starts again in ${this.#pause} ms`;
    while (!stopping.aborted) {
      let value = "";
      let pause = this.#pause;
      try {
        await this.#call(work);
        if (stopping.aborted) return;
        if (everyMs === undefined) log.warn("TENURE_SHARDS", `${subject} has returned, ${again}`);
        else pause = everyMs;
      } catch (error) {
        if (stopping.aborted) throw error;
        log.error("TENURE_WORK_FAILED", `${subject} has failed, ${again}: ${traceOf(error)}`);
        value = failureValue(error);
      }
      await Promise.all([this.#publish(value), sleepUntil(now() + pause, stopping)]);
    }
  }

  /** Runs the work once. If the work lasts, it no longer counts as failing. */
  async #call(work: ShardWork): Promise<void> {
    const running = new Scope();
    const recovery = this.#recover(running);
    try {
      await this.call((lease) => work(lease as Shard));
    } finally {
      running[Symbol.dispose]();
      await recovery;
    }
  }

  async #recover(running: Scope): Promise<void> {
    let pause = SHARD_RECOVERY;
    while (this.#value !== "" && (await sleepUntil(now() + pause, running, { ref: false }))) {
      await this.#publish("");
      pause = this.terms.ttlMs;
    }
  }

  async #publish(value: string): Promise<void> {
    if (value === this.#value) return;
    // After an error, the end of the next call sends its value again.
    this.#value = (await this.setValue(value)) ? value : undefined;
  }
}
