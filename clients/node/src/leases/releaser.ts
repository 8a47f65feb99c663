import { isGone, isTransient, problemOf, refusalOf } from "../connections/problems.js";
import type { Grant } from "../connections/wire.js";
import { UnknownOutcomeError } from "../errors.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN } from "../runtime/limits.js";
import { messageOf } from "../runtime/thrown.js";
import type { Claimant } from "./claimant.js";

/** Releases one grant. Every repeat keeps the cooldown, unless the cluster has refused it. */
export class Releaser {
  /** Why the cluster has refused the cooldown. */
  cooldownError: Error | undefined;

  constructor(
    private readonly claimant: Claimant,
    private readonly grant: Grant,
    private cooldownMs = 0,
  ) {}

  /** If the cluster refuses the cooldown, releases without it, and sets `cooldownError`. */
  async release(signal?: AbortSignal): Promise<void> {
    try {
      await this.claimant.release(this.grant, this.cooldownMs, signal);
    } catch (error) {
      const refusal = refusalOf(error);
      const isFinal = refusal && !isGone(refusal) && refusal.code !== "unauthenticated";
      if (!isFinal || this.cooldownMs === 0) throw error;
      // The grant still exists, and would block the lease for its ttl.
      this.cooldownMs = 0;
      this.cooldownError = error as Error;
      this.claimant.session.log.warn(
        "TENURE_COOLDOWN_REFUSED",
        `releasing lease "${this.grant.name}" without its cooldown: ${refusal.message}`,
      );
      await this.release();
    }
  }

  /**
   * Repeats the release until the cluster decides it, or the cooldown would be over. The lease clock
   * stands still in an outage, so the grant can outlast belief by any time. The first call is made
   * even if `caller` has aborted.
   */
  async persist(caller?: AbortSignal): Promise<void> {
    const { session, terms } = this.claimant;
    using scope = session.scope(caller);
    const end = now() + this.cooldownMs;
    /** The error of the latest call that may have taken effect. */
    let doubt: Error | undefined;
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await this.release(isFirst ? undefined : scope.signal);
      } catch (error) {
        const ended = problemOf(error)?.end;
        if (ended?.token === this.grant.token) {
          if (doubt && ended.why === "released") return;
          throw error;
        }
        if (error instanceof UnknownOutcomeError) doubt = error;
        const isUndecided = isTransient(error) && !refusalOf(error) && !this.cooldownError;
        const hasTime = now() < end && !session.cluster.otherCluster();
        const retryAt = now() + Math.min(terms.ttlMs / 8, BACKOFF_MIN);
        if (!isUndecided || !hasTime || !(await sleepUntil(retryAt, scope.signal)))
          throw doubt ?? error;
        session.cluster.reportOutage(messageOf(error));
      }
    }
  }
}
