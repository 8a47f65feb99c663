import { HEDGE_DELAY_MAX, SLOW_HEDGE_DELAY_DEFAULT } from "../runtime/limits.js";

/** The limits of the hedge delay, after which the call tries another member too. */
export interface HedgeLimits {
  /** The hedge delay while the cluster is fast. */
  hedgeDelay?: number;
  /** The longest hedge delay while the cluster is slow. */
  slowHedgeDelay?: number;
}

/** The durations of the last two successful attempts that did not wait for a lease. */
export class ResponseTimes {
  #last: [number, number] = [0, 0];

  record(ms: number): void {
    this.#last = [this.#last[1], ms];
  }

  /** `rounds` is the number of times that every endpoint has timed out in this call. */
  hedgeDelay(limits: HedgeLimits, rounds: number): number {
    const base = Math.min(limits.hedgeDelay ?? Infinity, HEDGE_DELAY_MAX);
    // The faster of the two counts, so that one slow response does not delay a failover.
    const slow = Math.max(2 * Math.min(...this.#last), base * 2 ** rounds);
    return Math.max(base, Math.min(slow, limits.slowHedgeDelay ?? SLOW_HEDGE_DELAY_DEFAULT));
  }
}
