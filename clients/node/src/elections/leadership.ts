// Leads for a service's whole life:
//
//   campaign ──▶ work ── loss or revoke ──▶ cancel ──▶ work has ended ──▶ release ──▶ campaign
//
// One loop awaits each step, so two works never overlap, and no release precedes the end of a work.

import type { Work } from "../lease.js";
import { lock } from "../leases/lock.js";
import { SERVICE_OPTIONS, untilShutdown } from "../leases/service.js";
import type { Session } from "../leases/session.js";
import type { LeadOptions } from "../options.js";
import type { Health } from "../results.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, PERIOD_MAX } from "../runtime/limits.js";
import { messageOf } from "../runtime/thrown.js";
import {
  type Terms,
  checkCallback,
  checkKeys,
  checkRange,
  parseTerms,
} from "../settings/arguments.js";
import { keepTrying } from "./campaign.js";
import { Term, endTerm } from "./term.js";

/** One call of `lead`. */
export class Leadership {
  /** Set while the work runs. */
  term: Term | undefined;
  /** The health after the call has ended. */
  #outcome: Omit<Health, "connected"> | undefined;

  constructor(
    private readonly session: Session,
    private readonly name: string,
  ) {}

  health(): Omit<Health, "connected"> {
    if (!this.term)
      return this.#outcome ?? { healthy: true, leading: false, reason: "campaigning" };
    const { keeper, lease } = this.term;
    if (lease.held)
      return { healthy: true, leading: true, reason: `leading with token ${lease.token}` };
    const overrun = Math.round(now() - keeper.endedAt);
    return {
      healthy: overrun < keeper.claimant.terms.ttlMs,
      leading: false,
      reason: `the work still runs ${overrun} ms after the end of its lease: it must stop when lease.signal aborts`,
    };
  }

  async run<T>(options: LeadOptions, work: Work<T>): Promise<T | undefined> {
    try {
      checkCallback(work);
      checkKeys(options, [...SERVICE_OPTIONS, "restartAfterMs"]);
      if (options.restartAfterMs !== undefined)
        checkRange("restartAfterMs", options.restartAfterMs, 0, PERIOD_MAX);
      const terms = parseTerms(options, "stopMarginMs", "restartAfterMs");
      const result = await untilShutdown(this.session, "lead", terms.signal, (signal) =>
        this.#loop({ ...terms, signal, standby: true }, work, signal),
      );
      this.#outcome = { healthy: true, leading: false, reason: "lead has returned" };
      return result;
    } catch (error) {
      this.#outcome = {
        healthy: false,
        leading: false,
        reason: `lead has failed: ${messageOf(error)}`,
      };
      throw error;
    }
  }

  async #loop<T>(terms: Terms, work: Work<T>, shutdown: AbortSignal): Promise<T | undefined> {
    for (;;) {
      const keeper = await keepTrying(this.session, shutdown, () =>
        lock(this.session, this.name, terms),
      );
      if (!keeper) return undefined;
      let pause = 0;
      try {
        const end = await (this.term = new Term(keeper, shutdown)).run(work, { watches: true });
        if (end.outcome === "returned") return end.result;
        if (end.outcome === "failed") {
          if (terms.restartAfterMs === undefined) throw end.error;
          pause = terms.restartAfterMs;
        }
      } finally {
        this.term = undefined;
        await endTerm(keeper);
      }
      // Terms that end at once must not flood the cluster.
      await sleepUntil(Math.max(now() + pause, keeper.since + BACKOFF_MIN), shutdown);
    }
  }
}
