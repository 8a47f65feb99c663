// Keeps and releases a grant, and decides that its lease is lost. That happens in two places:
//
//   `check`    the clock has passed `safeUntil` (see belief.ts), or the client has closed
//   `notify`   the cluster has reported the end of the grant

import { errorFor, isGone, problemOf, refusalOf } from "../connections/problems.js";
import type { Grant } from "../connections/wire.js";
import { LeaseLostError, RefusedError } from "../errors.js";
import type { Problem } from "../messages.js";
import type { Signal } from "../runtime/abort.js";
import { exactNow, now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, PAUSE_EVIDENCE } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { Belief } from "./belief.js";
import type { Claimant, ExtendOptions } from "./claimant.js";

/** How the holder gives up a grant. Without fields, it is a plain release. */
export interface Handover {
  successor?: string;
  cooldownMs?: number;
}

/** Extends one confirmed grant, tracks the belief in it, and ends it. */
export class Keeper {
  readonly grant: Grant;
  readonly since = now();
  /** Aborts when belief ends. */
  readonly scope = new Scope();
  /** Aborts when the client learns of a revoke, or when belief ends. */
  readonly ending = new Scope(this.scope);
  /** Whether a loss starts the release. Otherwise the release waits for `giveUp`. */
  releasesOnLoss = true;
  /** The latest value that the program has given the lease. */
  programValue: string | undefined;
  /** Set if the work under this lease has outlasted `close`. It replaces `#releaser`. */
  overrun: Overrun | undefined;
  /** Whether no extend was attempted before the stop margin. Set at the margin or the loss. */
  wasExtendLate: boolean | undefined;
  #belief: Belief;
  /** When the first attempt to extend `#belief` began. */
  #extendBeganAt = Infinity;
  /** Why belief has ended. It never begins again. */
  #reason: Error | undefined;
  /** The refusal of the last extend, if any. */
  #refusal: Problem | undefined;
  /** Why the current keep-alive has not succeeded. Undefined until it starts. */
  #fault: string | undefined;
  /** Whether a warning has reported a loss or a revoke. */
  #hasWarned = false;
  /** The outcome of the release or transfer. */
  #result: Promise<void> | undefined;
  /** Set once the release or transfer has started, or is not needed. */
  #releaser: Releaser | undefined;
  /** Called when the first extend is due. Undefined from then on. */
  #onFirstExtend: (() => void)[] | undefined = [];

  constructor(
    readonly claimant: Claimant,
    belief: Belief,
  ) {
    this.grant = belief.grant;
    this.#belief = belief;
    this.programValue = claimant.terms.value;
    this.scope.checkOnRead(() => this.check());
    this.ending.checkOnRead(() => this.check());
    if (claimant.terms.slots) claimant.session.heldSlots.set(this.grant.name, this.grant.token);
    claimant.session.cluster.roster.holds += 1;
    void claimant.session.track(this.#keepAlive());
  }

  /** Ends belief if it has expired or the client is closed. Returns whether the lease is held. */
  check(): boolean {
    if (this.#reason) return false;
    if (exactNow() >= this.#belief.safeUntil) this.#end(this.reportUnextended(this.safeUntil));
    else if (this.claimant.session.open.signal.aborted) this.#end(this.#loss("closed"));
    return !this.#reason;
  }

  /** Whether the lease has ended, or was revoked and is about to end. */
  get isEnding(): boolean {
    return this.ending.aborted;
  }

  get safeUntil(): number {
    return this.#belief.safeUntil;
  }

  /** Why belief has ended. It is set before `scope` aborts. */
  get endReason(): Error | undefined {
    return this.#reason;
  }

  /** Whether the holder has released or transferred the lease while it was held. */
  get isGivenUp(): boolean {
    return this.#reason !== undefined && !(this.#reason instanceof LeaseLostError);
  }

  /** Why the lease was lost, if it was. */
  get loss(): LeaseLostError | undefined {
    return !this.check() && this.#reason instanceof LeaseLostError ? this.#reason : undefined;
  }

  /** When the stop margin begins. */
  get stopAt(): number {
    return this.safeUntil - (this.claimant.terms.stopMarginMs ?? 0);
  }

  /** Warns that no extend has succeeded by `deadline`, and returns the error that says why. */
  reportUnextended(deadline: number): LeaseLostError {
    if (this.#refusal) return this.#loss(this.#refusal);
    this.wasExtendLate ??= this.#extendBeganAt >= this.stopAt;
    const causes = [];
    if (this.#fault) causes.push(`the last extend: ${this.#fault}`);
    if (!this.#fault || now() - deadline > PAUSE_EVIDENCE)
      causes.push("the event loop was blocked, or the process was paused");
    return this.#loss("unheard", causes.join("; "));
  }

  /** Calls `callback` when the first extend is due, or at once if that has passed. */
  onFirstExtend(callback: () => void): void {
    if (this.#onFirstExtend) this.#onFirstExtend.push(callback);
    else callback();
  }

  async extend(deadline: number, signal: Signal, options: ExtendOptions): Promise<void> {
    try {
      const belief = await this.claimant.extend(
        this.grant,
        Math.min(deadline, this.safeUntil),
        signal,
        options,
      );
      if (this.check() && belief.safeUntil > this.safeUntil) this.#belief = belief;
      this.#fault = undefined;
      this.#extendBeganAt = Infinity;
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
    if (problem.code !== "ending") return;
    this.#warnOnce(`lease "${this.grant.name}" is ending (revoked): ${problem.message}`);
    this.ending.abort(errorFor(problem));
  }

  async giveUp(handover: Handover = {}): Promise<void> {
    if (this.check())
      this.#end(
        new DOMException(`lease "${this.grant.name}" was released`, "AbortError"),
        handover,
      );
    if (this.overrun) await this.overrun.end();
    else if (!this.#releaser) this.#letGo({});
    if (this.#reason instanceof LeaseLostError) throw this.#reason;
    await this.#result;
    if (this.#releaser?.cooldownError) throw this.#releaser.cooldownError;
  }

  async #keepAlive(): Promise<void> {
    using scope = new Scope(this.scope, this.claimant.session.open);
    let retryAt = -Infinity;
    while (this.check()) {
      const due = Math.max(this.#belief.extendAt, retryAt);
      if (now() < due) {
        await sleepUntil(Math.min(due, this.safeUntil), scope);
        continue;
      }
      for (const callback of this.#onFirstExtend ?? []) callback();
      this.#onFirstExtend = undefined;
      this.#fault ??= "no response in time";
      this.#extendBeganAt = Math.min(this.#extendBeganAt, now());
      const onFault = (fault: string): void => void (this.#fault = fault);
      const options = { isKeepAlive: !this.#refusal, onFault };
      this.#refusal = await this.extend(Infinity, scope, options).then(() => undefined, refusalOf);
      if (this.#refusal && this.#refusal.code !== "unauthenticated") {
        retryAt = Infinity;
      } else if (this.#belief.extendAt <= now()) {
        retryAt = now() + Math.min(this.claimant.terms.ttlMs / 8, BACKOFF_MIN);
      }
    }
  }

  #end(reason: Error, handover?: Handover): void {
    this.#reason = reason;
    if (handover || this.releasesOnLoss) this.#letGo(handover ?? {});
    else if (reason instanceof LeaseLostError && reason.why === "closed")
      this.overrun = new Overrun(this.claimant, this.#belief);
    this.scope.abort(reason);
  }

  #letGo(handover: Handover): void {
    const releaser = (this.#releaser = new Releaser(
      this.claimant,
      this.grant,
      handover.cooldownMs,
    ));
    const isOver = isGone(problemOf(this.#reason));
    // `finish` ends the grants of a run, unless its job releases or transfers one itself.
    const awaitsFinish = this.claimant.terms.isRun && Object.keys(handover).length === 0;
    // The request leaves in a later microtask, after the signal's listeners have run.
    if (!isOver && !awaitsFinish) this.#result = this.#handOver(releaser, handover);
    void this.claimant.session.track(this.#cleanUp(releaser));
  }

  async #handOver(releaser: Releaser, { successor }: Handover): Promise<void> {
    try {
      if (successor) await this.claimant.transfer(this.grant, successor);
      else await releaser.release();
    } catch (error) {
      const refusal = error instanceof RefusedError && error.problem;
      throw refusal && isGone(refusal) ? this.#loss(refusal) : error;
    }
  }

  async #cleanUp(releaser: Releaser): Promise<void> {
    const { doubtUntil } = this.claimant;
    // An attempt that expired while we held the lease cannot have won a second grant.
    const mayHaveStray = doubtUntil !== -Infinity && doubtUntil > Math.min(now(), this.safeUntil);
    try {
      await this.#result;
    } catch (error) {
      if (!isGone(problemOf(error)))
        await this.claimant.session.janitor.insist(() => releaser.release());
    }
    const { name, token } = this.grant;
    const { session, terms } = this.claimant;
    session.cluster.roster.holds -= 1;
    if (session.heldSlots.get(name) === token) session.heldSlots.delete(name);
    const requested = terms.slots ? name.slice(0, name.lastIndexOf("/")) : name;
    if (mayHaveStray) await this.claimant.releaseStrayGrant(requested);
  }

  /** Returns the error for a loss. Warns of it, unless the program has caused it. */
  #loss(reason: Problem | "closed" | "unheard", cause?: string): LeaseLostError {
    const { marker } = this.claimant;
    const isMarker = marker && typeof reason === "object" && reason.end?.token === marker.token;
    const { name, token } = isMarker ? marker : this.grant;
    const loss = new LeaseLostError(name, token, reason, cause);
    if (reason !== "closed") this.#warnOnce(loss.message);
    return loss;
  }

  #warnOnce(message: string): void {
    if (!this.#hasWarned) this.claimant.session.log.warn("TENURE_LEASE_LOST", message);
    this.#hasWarned = true;
  }
}

// Keeps the grant of a work that outlasts `close`. Belief has ended, but the process still waits for
// the work, and a successor would overlap it.

class Overrun {
  /** Aborts when the work has ended. */
  readonly #working = new Scope();
  /** Resolves when the grant is released, or may have ended. */
  readonly ended: Promise<void>;

  /** Extends the grant until `end` is called. */
  constructor(
    private readonly claimant: Claimant,
    private belief: Belief,
  ) {
    this.ended = claimant.session.keepConnections(this.#run());
  }

  /** Releases the grant, unless it is a run's. It never rejects: after a failure, the grant expires. */
  end(): Promise<void> {
    this.#working.abort();
    return this.ended;
  }

  async #run(): Promise<void> {
    const { claimant } = this;
    if ((await this.#extendDuringWork()) && !claimant.terms.isRun)
      await claimant.release(this.belief.grant, 0, claimant.session.cluster.open).catch(() => {});
  }

  /** Returns true at the end of the work, and false if the grant may have ended. */
  async #extendDuringWork(): Promise<boolean> {
    const { claimant } = this;
    let due = this.belief.extendAt;
    // A work that can never end must not keep the process alive, so each call is short too.
    while (await sleepUntil(Math.min(due, this.belief.safeUntil), this.#working, { ref: false })) {
      const { grant, safeUntil } = this.belief;
      if (now() >= safeUntil) return false;
      const deadline = Math.min(safeUntil, claimant.session.deadline());
      let isRefused = false;
      try {
        this.belief = await claimant.extend(grant, deadline, this.#working, {});
      } catch (error) {
        const refusal = refusalOf(error);
        if (isGone(refusal)) return false;
        isRefused = refusal !== undefined && refusal.code !== "unauthenticated";
      }
      const retryAt = now() + Math.min(claimant.terms.ttlMs / 8, BACKOFF_MIN);
      due = isRefused ? Infinity : Math.max(this.belief.extendAt, retryAt);
    }
    return true;
  }
}

/** Releases one grant. Every repeat keeps the cooldown, unless the cluster has refused it. */
class Releaser {
  /** Why the cluster has refused the cooldown. */
  cooldownError: Error | undefined;

  constructor(
    private readonly claimant: Claimant,
    private readonly grant: Grant,
    private cooldownMs = 0,
  ) {}

  /** If the cluster refuses the cooldown, releases without it, and sets `cooldownError`. */
  async release(): Promise<void> {
    try {
      await this.claimant.release(this.grant, this.cooldownMs);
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
}
