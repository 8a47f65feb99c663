// Tells a job, or the callback of `withLock` or `lead`, to stop while its leases are still held.

import { onAbort } from "../runtime/abort.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { CLOSE_WAIT } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { warn } from "../runtime/warnings.js";
import type { Keeper } from "./keeper.js";

/** Aborts with a parent, when `keeper`'s lease ends, or when a lease reaches the stop margin. */
export class Cancellation extends Scope {
  /** `keeper`, and the marker if the work needs one. */
  readonly #keepers: Keeper[];

  constructor(
    private readonly keeper: Keeper,
    parents: AbortSignal[],
    marker?: Keeper,
  ) {
    super(keeper.scope, ...parents);
    this.#keepers = marker ? [keeper, marker] : [keeper];
    // A successor must not start early while the work still runs.
    for (const one of this.#keepers) one.releasesOnLoss = false;
    onAbort(keeper.scope, () => this.#warnIfLeft());
    this.checkOnRead(() => this.#check());
    if (keeper.claimant.terms.stopMarginMs) void this.#awaitMargin();
  }

  #stopAt(): number {
    const safeUntil = Math.min(...this.#keepers.map((one) => one.safeUntil));
    return safeUntil - (this.keeper.claimant.terms.stopMarginMs ?? 0);
  }

  #check(): void {
    if (!this.keeper.check() || this.reason !== undefined || now() < this.#stopAt()) return;
    const first = this.#keepers.reduce((a, b) => (b.safeUntil < a.safeUntil ? b : a));
    this.abort(this.keeper.reportUnextended(this.#stopAt(), first));
  }

  async #awaitMargin(): Promise<void> {
    while (!this.aborted) await sleepUntil(this.#stopAt(), this);
  }

  #warnIfLeft(): void {
    const { loss, grant, releasesOnLoss } = this.keeper;
    if (loss?.why !== "closed" || releasesOnLoss) return;
    const waitMs = CLOSE_WAIT + (this.keeper.claimant.terms.finishWithinMs ?? 0);
    warn(
      "TENURE_WORK_RUNNING",
      `the work of "${grant.name}" still runs ${waitMs} ms after close(), so its lease is ` +
        "extended until it ends: to wait longer, stop the work, and await its call before close()",
    );
  }
}
