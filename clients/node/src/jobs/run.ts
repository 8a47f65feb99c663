// Runs the job of one occurrence. The marker of an occurrence is the lease NAME/for/KEY: its holder
// may run the job, and its cooldown means that the occurrence is done. The job also holds NAME, so
// that two occurrences never overlap.

import { hasCode, isDone, problemOf } from "../connections/problems.js";
import { UnavailableError, UnknownOutcomeError } from "../errors.js";
import type { Job } from "../lease.js";
import type { Handover, Keeper } from "../leases/keeper.js";
import { lock } from "../leases/lock.js";
import type { Session } from "../leases/session.js";
import type { Schemas } from "../messages.js";
import { now } from "../runtime/clock.js";
import { failureReason } from "../runtime/failure.js";
import { Scope } from "../runtime/scope.js";
import { messageOf, withContext } from "../runtime/thrown.js";
import { type Terms, canWait } from "../settings/arguments.js";
import { type JobEnd, execute, jobCancellation } from "./execution.js";
import { checkCooldownLimit } from "./preconditions.js";
import { cancellationReason } from "./reason.js";
import { type Subject, report } from "./report.js";

/** A checked occurrence. */
export interface Occurrence extends Subject {
  markerName: string;
  rememberMs: number;
  atMostOnce?: boolean;
  countFailures?: boolean;
  reportMessages?: boolean;
  /** Set only by `schedule`. */
  mayStart?: (signal: AbortSignal) => Promise<boolean>;
}

/** The fields of the report of an attempt's end. */
interface Ending {
  outcome: JobEnd<unknown>["outcome"];
  reason?: string;
  ran_ms: number;
}

/** Tells `schedule` that the occurrence runs elsewhere, or may not start now. It is no failure. */
export class Skip extends Error {}

/** `markerEnd` is the release that has recorded the occurrence as done. */
type Preparation = { state: "ready"; run: JobRun } | { state: "done"; markerEnd: Schemas["End"] };

/** Waits until the job may start, or the occurrence is done. */
export async function prepare(
  session: Session,
  terms: Terms,
  occurrence: Occurrence,
): Promise<Preparation> {
  for (;;) {
    let marker: Keeper;
    let keeper: Keeper | undefined;
    try {
      marker = await lock(session, occurrence.markerName, { ...terms, value: undefined });
    } catch (error) {
      const problem = problemOf(error);
      if (problem?.end && isDone(problem)) return { state: "done", markerEnd: problem.end };
      if (occurrence.mayStart && hasCode(problem, "held", "still_held")) throw new Skip();
      throw error;
    }
    try {
      using scope = new Scope(terms.signal, marker.scope.signal);
      keeper = await lockName(session, { ...terms, signal: scope.signal }, occurrence);
      await checkCooldownLimit(keeper, occurrence.rememberMs);
      using held = new Scope(scope.signal, keeper.scope.signal);
      if (occurrence.mayStart && !(await occurrence.mayStart(held.signal))) throw new Skip();
      const run = new JobRun(terms, occurrence, marker, keeper);
      await run.reportStart();
      return { state: "ready", run };
    } catch (error) {
      if (hasCode(problemOf(error), "still_held")) {
        const run = { started_at_ms: Date.now(), outcome: "wait_timed_out", ran_ms: 0 } as const;
        await report(occurrence, marker, run, terms.signal);
      }
      const lostOne = marker.isEnding || keeper?.isEnding;
      // A failed release continues in the background.
      await Promise.allSettled([marker.giveUp(), keeper?.giveUp()]);
      if (!lostOne || !canWait(terms)) throw error;
    }
  }
}

async function lockName(
  session: Session,
  terms: Terms,
  { name, key }: Occurrence,
): Promise<Keeper> {
  try {
    return await lock(session, name, { ...terms, isUnderway: true });
  } catch (error) {
    if (!isDone(problemOf(error))) throw error;
    throw withContext(
      error,
      `occurrence "${key}" has not started, because lease "${name}" was released with a cooldown. ` +
        "Use another name, or end the cooldown with `tenure revoke --now`",
    );
  }
}

/** An attempt at an occurrence, from the moment at which it holds both leases. */
class JobRun {
  /** By the wall clock, for the reports. */
  readonly #startedAt = Date.now();

  constructor(
    private readonly terms: Terms,
    private readonly occurrence: Occurrence,
    private readonly marker: Keeper,
    /** Keeps NAME. */
    private readonly keeper: Keeper,
  ) {}

  /** Rejects unless the job may still start afterwards. */
  async reportStart(): Promise<void> {
    const { terms, marker, keeper } = this;
    using scope = new Scope(terms.signal, marker.scope.signal, keeper.scope.signal);
    await report(this.occurrence, keeper, { started_at_ms: this.#startedAt }, scope.signal);
    terms.signal?.throwIfAborted();
    if (marker.isEnding || keeper.isEnding) {
      const fault = `lease "${this.occurrence.name}" or its marker ended before the job started`;
      throw new UnavailableError(`unavailable, nothing was done: ${fault}`);
    }
  }

  /** Runs the job. Then reports the outcome, and releases both leases. */
  async run<T>(job: Job<T>): Promise<T> {
    const { occurrence, marker, keeper } = this;
    using caller = new Scope().follow(this.terms.signal, this.terms.finishWithinMs ?? 0);
    const terms = { ...this.terms, signal: caller.signal };
    const cancellation = jobCancellation(keeper, terms, occurrence.atMostOnce ? undefined : marker);
    if (occurrence.atMostOnce) await this.#spendMarker(caller.signal, cancellation.signal);
    const start = now();
    const { key } = occurrence;
    const end = await execute(keeper, terms, cancellation, (lease) => job(lease, key), key);
    const ending = { ...this.#describe(end), ran_ms: Math.floor(now() - start) };
    const counts =
      end.outcome === "succeeded" || (end.outcome === "failed" && occurrence.countFailures);
    const record = counts ? this.#endAsDone(ending, caller.signal) : this.#endAsOpen(ending);
    if (end.outcome === "succeeded") return await record.then(() => end.result);
    // The job's error takes precedence.
    const { log } = keeper.claimant.session;
    await record.catch((error: unknown) => log.warn("TENURE_RUN_NOT_RECORDED", messageOf(error)));
    throw end.error;
  }

  #describe(end: JobEnd<unknown>): Omit<Ending, "ran_ms"> {
    const { outcome } = end;
    if (outcome === "succeeded") return { outcome };
    if (end.reason) return { outcome, reason: end.reason };
    const reason = failureReason(end.error, this.occurrence.reportMessages);
    if (outcome !== "terminated" || !this.occurrence.mayStart) return { outcome, reason };
    if (this.terms.signal?.aborted) return { outcome, reason: "shutdown" };
    // The cluster repeats a terminated run, whatever `attempts` says. So an AbortError from the job's
    // own signal, as for the timeout of a request, must be a failure.
    return { outcome: "failed", reason };
  }

  #done(caller: AbortSignal): Handover {
    return { cooldownMs: this.occurrence.rememberMs, isRecord: true, caller };
  }

  /** Records the occurrence as done. If it rejects, the job must not start, and no lease is held. */
  async #spendMarker(caller: AbortSignal, signal: AbortSignal): Promise<void> {
    const { marker, keeper } = this;
    const { key, markerName } = this.occurrence;
    using scope = new Scope(caller, signal);
    try {
      await marker.giveUp(this.#done(scope.signal));
      await this.#verifyCooldown(scope.signal);
      signal.throwIfAborted();
    } catch (error) {
      keeper.releasesOnLoss = true;
      const reason = signal.aborted
        ? cancellationReason(keeper, signal.reason)
        : failureReason(error);
      await this.#finish({ outcome: "terminated", reason, ran_ms: 0 });
      throw withContext(
        error,
        `the job has not started, but occurrence "${key}" may count as done. To repeat it, ` +
          `run \`tenure revoke ${markerName} --now\`, and call onceFor with this key`,
      );
    }
  }

  /**
   * Reads the marker, because the response to its release proves no cooldown: a retry also succeeds
   * after an operator's plain release, and a revoke may have named an heir.
   */
  async #verifyCooldown(signal: AbortSignal): Promise<void> {
    const { name, token } = this.marker.grant;
    const timing = { deadline: now() + this.occurrence.rememberMs, isWaiting: true };
    const state = await this.marker.claimant.session.get(name, signal, timing);
    if (state.cooldown && (state.last_end?.token ?? token) === token) return;
    throw new UnknownOutcomeError(
      `outcome unknown: marker "${name}" was released, but does not have this call's cooldown`,
    );
  }

  /** Rejects if the cluster has not confirmed the marker's cooldown. */
  async #endAsDone(ending: Ending, caller: AbortSignal): Promise<void> {
    const { atMostOnce, key } = this.occurrence;
    try {
      if (!atMostOnce) await this.marker.giveUp(this.#done(caller));
    } catch (error) {
      throw withContext(
        error,
        `the job has run, but occurrence "${key}" may run again, because the cluster has not ` +
          "confirmed it as done",
      );
    } finally {
      await this.#finish(ending);
    }
  }

  /** Leaves the occurrence to the next caller. A failed release continues in the background. */
  async #endAsOpen(ending: Ending): Promise<void> {
    const { marker, keeper } = this;
    // The cluster must know of a failure or a revoke before it lets another replica start.
    const reportsFirst = ending.outcome !== "terminated" || ending.reason === "revoked";
    if (reportsFirst) {
      marker.releasesOnLoss = true;
      await this.#reportEnd(ending);
      await Promise.allSettled([marker.giveUp(), keeper.giveUp()]);
    } else {
      await marker.giveUp().catch(() => {});
      await this.#finish(ending);
    }
  }

  /** Reports the outcome, and releases NAME. A loss of NAME no longer matters. */
  async #finish(ending: Ending): Promise<void> {
    await this.#reportEnd(ending);
    await this.keeper.giveUp().catch(() => {}); // A failed release continues in the background.
  }

  #reportEnd(ending: Ending): Promise<void> {
    return report(this.occurrence, this.keeper, { ...ending, started_at_ms: this.#startedAt });
  }
}
