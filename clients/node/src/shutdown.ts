import { now } from "./clock.js";
import { RELEASE_WAIT_MIN } from "./limits.js";

/**
 * Lets `lead` and `close` share one request timeout for their releases. During an outage, two
 * timeouts in a row would use up the 10 s that Docker allows after SIGTERM.
 */
export class ShutdownBudget {
  /** The releases for which calls of `lead` wait now. */
  #waits = 0;
  /** The start of the latest period with `#waits > 0`. */
  #since = 0;
  /** The end of that period, once `#waits` is 0. */
  #until = 0;

  constructor(private readonly timeoutMs: number) {}

  /** Waits for a release of `lead`, and records the time. */
  async spend(release: Promise<void>): Promise<void> {
    if (this.#waits++ === 0) this.#since = now();
    await release.finally(() => {
      this.#waits -= 1;
      this.#until = now();
    });
  }

  /** How long `close` may wait. A wait of `lead` counts only if it lies within the last timeout. */
  get remainingMs(): number {
    const until = this.#waits > 0 ? now() : this.#until;
    const spent = until - Math.max(this.#since, now() - this.timeoutMs);
    // The minimum lets a cluster that has just returned receive the releases.
    return Math.min(Math.max(this.timeoutMs - spent, RELEASE_WAIT_MIN), this.timeoutMs);
  }
}
