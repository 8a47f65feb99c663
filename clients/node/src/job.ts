// Runs the job of one occurrence. The marker of an occurrence is the lease NAME/for/KEY: its holder
// may run the job, and its cooldown means that the occurrence is done. The job also holds NAME, so
// that two occurrences never overlap.

import { now } from "./clock.js";
import {
  UnavailableError,
  UnknownOutcomeError,
  hasCode,
  isDone,
  messageOf,
  problemOf,
  warn,
  withContext,
} from "./errors.js";
import { type JobEnd, execute, jobSignal } from "./execution.js";
import type { Handover, Keeper } from "./keeper.js";
import type { Job } from "./lease.js";
import { lock } from "./lock.js";
import { checkCooldownLimit } from "./once.js";
import { type Terms, canWait } from "./options.js";
import { Scope } from "./scope.js";
import type { Session } from "./session.js";
import type { Schemas } from "./wire.js";

/** A checked occurrence. */
interface Plan {
  name: string;
  key: string;
  markerName: string;
  rememberMs: number;
  atMostOnce?: boolean;
  countFailures?: boolean;
  /** Whether the server may know reports. */
  canReport: boolean;
  /** Whether the cluster knows their outcomes. */
  canReportTimeouts: boolean;
  /** For the reports of `schedule`. */
  cron?: string;
  zone?: string;
}

type Outcome = JobEnd<unknown>["outcome"];

/** Waits until the job may start. If the occurrence is done, returns the end of its marker. */
export async function prepare(
  session: Session,
  terms: Terms,
  plan: Plan,
): Promise<JobRun | Schemas["End"]> {
  for (;;) {
    let marker: Keeper;
    let keeper: Keeper | undefined;
    try {
      marker = await lock(session, plan.markerName, { ...terms, value: undefined });
    } catch (error) {
      if (isDone(problemOf(error))) return problemOf(error)!.end!;
      throw error;
    }
    try {
      using scope = new Scope(terms.signal, marker.scope.signal);
      keeper = await lockName(session, { ...terms, signal: scope.signal }, plan);
      await checkCooldownLimit(keeper, "rememberMs", plan.rememberMs);
      const run = new JobRun(terms, plan, marker, keeper);
      await run.reportStart();
      return run;
    } catch (error) {
      if (hasCode(problemOf(error), "still_held") && plan.canReportTimeouts) {
        const run = { started_at_ms: Date.now(), outcome: "wait_timed_out", ran_ms: 0 } as const;
        await report(plan, marker, run, terms.signal);
      }
      const lostOne = marker.isEnding || keeper?.isEnding;
      // A failed release continues in the background.
      await Promise.allSettled([marker.giveUp(), keeper?.giveUp()]);
      if (!lostOne || !canWait(terms)) throw error;
    }
  }
}

async function lockName(session: Session, terms: Terms, { name, key }: Plan): Promise<Keeper> {
  try {
    return await lock(session, name, { ...terms, isUnderway: true });
  } catch (error) {
    if (!isDone(problemOf(error))) throw error;
    throw withContext(
      error,
      `occurrence "${key}" has not started, because lease "${name}" is in a cooldown, as after ` +
        "`once` or `tenure run --once-per`. Use another name, or end it with `tenure revoke --now`",
    );
  }
}

/** An attempt at an occurrence, from the moment at which it holds both leases. */
export class JobRun {
  /** By the wall clock, for the reports. */
  readonly #startedAt = Date.now();

  constructor(
    private readonly terms: Terms,
    private readonly plan: Plan,
    private readonly marker: Keeper,
    /** Keeps NAME. */
    private readonly keeper: Keeper,
  ) {}

  /** Rejects unless the job may still start afterwards. */
  async reportStart(): Promise<void> {
    const { terms, marker, keeper } = this;
    using scope = new Scope(terms.signal, marker.scope.signal, keeper.scope.signal);
    await report(this.plan, keeper, { started_at_ms: this.#startedAt }, scope.signal);
    terms.signal?.throwIfAborted();
    if (marker.isEnding || keeper.isEnding) {
      const fault = `lease "${this.plan.name}" or its marker ended before the job started`;
      throw new UnavailableError(`unavailable, nothing was done: ${fault}`);
    }
  }

  /** Runs the job. Then releases the marker, reports the outcome, and releases NAME. */
  async run<T>(job: Job<T>): Promise<T> {
    const { terms, plan, marker, keeper } = this;
    const signal = jobSignal(keeper, terms, plan.atMostOnce ? undefined : marker);
    if (plan.atMostOnce) await this.#spendMarker(signal);
    const start = now();
    const end = await execute(keeper, terms, signal, (lease) => job(lease, plan.key));
    const record = this.#end(end.outcome, now() - start);
    if (end.outcome === "succeeded") return record.then(() => end.result);
    // The job's error takes precedence.
    await record.catch((error: unknown) => warn("TENURE_RUN_NOT_RECORDED", messageOf(error)));
    throw end.error;
  }

  #done(caller: AbortSignal | undefined): Handover {
    return { cooldown: () => this.plan.rememberMs, isRecord: true, caller };
  }

  /** Records the occurrence as done. If it rejects, the job must not start, and no lease is held. */
  async #spendMarker(signal: AbortSignal): Promise<void> {
    const { terms, plan, marker, keeper } = this;
    using scope = new Scope(terms.signal, signal);
    try {
      await marker.giveUp(this.#done(scope.signal));
      await this.#verifyCooldown(scope.signal);
      signal.throwIfAborted();
    } catch (error) {
      keeper.releasesOnLoss = true;
      await this.#finish("terminated", 0);
      throw withContext(
        error,
        `the job has not started, but occurrence "${plan.key}" may count as done. To repeat it, ` +
          `run \`tenure revoke ${plan.markerName} --now\`, and call onceFor with this key`,
      );
    }
  }

  /**
   * Reads the marker, because the response to its release proves no cooldown: a retry also succeeds
   * after an operator's plain release, and a revoke may have named an heir.
   */
  async #verifyCooldown(signal: AbortSignal): Promise<void> {
    const { name, token } = this.marker.grant;
    const timing = { deadline: now() + this.plan.rememberMs, isWaiting: true };
    const state = await this.marker.claimant.session.get(name, signal, timing);
    if (state.cooldown && (state.last_end?.token ?? token) === token) return;
    throw new UnknownOutcomeError(
      `outcome unknown: marker "${name}" was released, but does not have this call's cooldown`,
    );
  }

  /** Rejects if the run counts, but the cluster has not confirmed its cooldown. */
  async #end(outcome: Outcome, ranMs: number): Promise<void> {
    const { atMostOnce, countFailures, key } = this.plan;
    const counts = outcome === "succeeded" || (outcome === "failed" && countFailures);
    try {
      if (!atMostOnce) await this.marker.giveUp(counts ? this.#done(this.terms.signal) : {});
    } catch (error) {
      if (!counts) return; // A failed release continues in the background.
      throw withContext(
        error,
        `the job has run, but occurrence "${key}" may run again, because the cluster has not ` +
          "confirmed it as done",
      );
    } finally {
      await this.#finish(outcome, ranMs);
    }
  }

  /** Reports the outcome, and releases NAME. A loss of NAME no longer matters. */
  async #finish(outcome: Outcome, ranMs: number): Promise<void> {
    if (outcome === "timed_out" && !this.plan.canReportTimeouts) outcome = "terminated";
    const run = { started_at_ms: this.#startedAt, outcome, ran_ms: Math.floor(ranMs) };
    await report(this.plan, this.keeper, run);
    await this.keeper.giveUp().catch(() => {}); // A failed release continues in the background.
  }
}

/** Reports with the grant of NAME or of the marker. Reports are only for display, so none rejects. */
async function report(
  { name, key, cron, zone, canReport }: Plan,
  { claimant, grant }: Keeper,
  run: Pick<Schemas["Report"], "started_at_ms" | "outcome" | "ran_ms">,
  signal?: AbortSignal,
): Promise<void> {
  if (!canReport) return;
  using scope = claimant.session.scope(signal);
  try {
    const fields = { occurrence: key, cron, zone, ...run };
    await claimant.report({ name, token: grant.token }, fields, scope.signal);
  } catch (error) {
    const isOldCluster = hasCode(problemOf(error), "version", "bad_request", "not_found");
    if (isOldCluster || scope.signal.aborted) return;
    warn(
      "TENURE_REPORT_FAILED",
      `\`tenure jobs\` may not show the run of "${name}" for "${key}": ${messageOf(error)}`,
    );
  }
}
