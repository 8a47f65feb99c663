import type { Belief } from "./belief.js";
import type { Claimant, ExtendOptions } from "./claimant.js";
import { now, sleepUntil } from "./clock.js";
import {
  LeaseLostError,
  RefusedError,
  errorFor,
  isGone,
  problemOf,
  refusalOf,
  warn,
} from "./errors.js";
import { BACKOFF_MIN } from "./limits.js";
import { Scope } from "./scope.js";
import type { Grant, Problem } from "./wire.js";

/** How the holder gives up a grant. Without fields, it is a plain release. */
export interface Handover {
  successor?: string;
  /** Returns the cooldown in milliseconds, whenever a release is sent. */
  cooldown?: () => number;
}

/** Extends one confirmed grant, tracks the belief in it, and ends it. */
export class Keeper {
  readonly grant: Grant;
  readonly since = now();
  /** Aborts when belief ends. */
  readonly scope = new Scope();
  /** Aborts when the client learns of a revoke, or when belief ends. */
  readonly ending = new Scope(this.scope.signal);
  /** When belief has ended. */
  endedAt = Infinity;
  /** Whether a loss starts the release. Otherwise the release waits for `giveUp`. */
  releasesOnLoss = true;
  #belief: Belief;
  /** Why belief has ended. It never begins again. */
  #reason: Error | undefined;
  /** The refusal of the last extend, if any. */
  #refusal: Problem | undefined;
  /** Whether the release or transfer has started, or is not needed. */
  #hasLetGo = false;
  /** The outcome of the release or transfer. */
  #result: Promise<void> | undefined;
  /** The cooldown of the release, unless the cluster has refused it. */
  #cooldown: Handover["cooldown"];
  /** Why the cluster has refused the cooldown. */
  #cooldownError: Error | undefined;

  constructor(
    readonly claimant: Claimant,
    belief: Belief,
  ) {
    this.grant = belief.grant;
    this.#belief = belief;
    this.scope.checkOnRead(() => this.check());
    this.ending.checkOnRead(() => this.check());
    void claimant.session.track(this.#keepAlive());
  }

  /** Ends belief if it has expired or the client is closed. Returns whether the lease is held. */
  check(): boolean {
    if (this.#reason) return false;
    if (now() >= this.#belief.safeUntil) this.#end(this.#loss(this.#refusal ?? "unheard"));
    else if (this.claimant.session.open.signal.aborted) this.#end(this.#loss("closed"));
    return !this.#reason;
  }

  /** Whether the lease has ended, or was revoked and is about to end. */
  get isEnding(): boolean {
    return this.ending.signal.aborted;
  }

  get safeUntil(): number {
    return this.#belief.safeUntil;
  }

  async extend(deadline: number, signal: AbortSignal, options: ExtendOptions): Promise<void> {
    try {
      const belief = await this.claimant.extend(
        this.grant,
        Math.min(deadline, this.safeUntil),
        signal,
        options,
      );
      if (this.check() && belief.safeUntil > this.safeUntil) this.#belief = belief;
    } catch (error) {
      const problem = problemOf(error);
      if (problem) this.notify(problem);
      throw isGone(problem) ? this.scope.signal.reason : error;
    }
  }

  /** Acts on what the cluster has reported about the grant. */
  notify(problem: Problem): void {
    if (!this.check()) return;
    if (isGone(problem)) this.#end(this.#loss(problem));
    else if (problem.code === "ending") this.ending.abort(errorFor(problem));
  }

  async giveUp(handover: Handover = {}): Promise<void> {
    if (this.check())
      this.#end(
        new DOMException(`lease "${this.grant.name}" was released`, "AbortError"),
        handover,
      );
    if (!this.#hasLetGo) this.#letGo({});
    if (this.#reason instanceof LeaseLostError) throw this.#reason;
    await this.#result;
    if (this.#cooldownError) throw this.#cooldownError;
  }

  async #keepAlive(): Promise<void> {
    using scope = this.claimant.session.scope(this.scope.signal);
    let retryAt = -Infinity;
    while (this.check()) {
      const due = Math.max(this.#belief.extendAt, retryAt);
      if (now() < due) {
        await sleepUntil(Math.min(due, this.safeUntil), scope.signal);
        continue;
      }
      const options = { isKeepAlive: !this.#refusal };
      this.#refusal = await this.extend(Infinity, scope.signal, options).then(
        () => undefined,
        refusalOf,
      );
      if (this.#refusal && this.#refusal.code !== "unauthenticated") {
        retryAt = Infinity;
      } else if (this.#belief.extendAt <= now()) {
        retryAt = now() + Math.min(this.claimant.terms.ttlMs / 8, BACKOFF_MIN);
      }
    }
  }

  #end(reason: Error, handover?: Handover): void {
    this.#reason = reason;
    this.endedAt = Math.min(now(), this.safeUntil);
    if (handover || this.releasesOnLoss) this.#letGo(handover ?? {});
    this.scope.abort(reason);
  }

  #letGo(handover: Handover): void {
    this.#hasLetGo = true;
    this.#cooldown = handover.cooldown;
    // The request leaves in a later microtask, after the signal's listeners have run.
    if (!isGone(problemOf(this.#reason))) this.#result = this.#handOver(handover);
    void this.claimant.session.track(this.#cleanUp());
  }

  async #handOver({ successor }: Handover): Promise<void> {
    try {
      await (successor ? this.claimant.transfer(this.grant, successor) : this.#release());
    } catch (error) {
      const refusal = error instanceof RefusedError && error.problem;
      throw refusal && isGone(refusal) ? this.#loss(refusal) : error;
    }
  }

  /** If the cluster refuses the cooldown, releases without it, and sets `#cooldownError`. */
  async #release(): Promise<void> {
    try {
      await this.claimant.release(this.grant, this.#cooldown?.());
    } catch (error) {
      const refusal = refusalOf(error);
      const isFinal = refusal && !isGone(refusal) && refusal.code !== "unauthenticated";
      if (!isFinal || !this.#cooldown) throw error;
      // The grant still exists, and would block the lease for its ttl.
      this.#cooldown = undefined;
      this.#cooldownError = error as Error;
      warn(
        "TENURE_COOLDOWN_REFUSED",
        `releasing lease "${this.grant.name}" without its cooldown: ${refusal.message}`,
      );
      await this.#release();
    }
  }

  async #cleanUp(): Promise<void> {
    // An attempt that expired while we held the lease cannot have won a second grant.
    const mayHaveStray = this.claimant.doubtUntil > Math.min(now(), this.safeUntil);
    try {
      await this.#result;
    } catch (error) {
      if (!isGone(problemOf(error)))
        await this.claimant.session.janitor.insist(() => this.#release());
    }
    if (mayHaveStray) await this.claimant.releaseStrayGrant(this.grant.name);
  }

  #loss(reason: Problem | "closed" | "unheard"): LeaseLostError {
    return new LeaseLostError(this.grant.name, this.grant.token, reason);
  }
}
