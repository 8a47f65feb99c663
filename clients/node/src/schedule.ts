// Runs a job on a schedule. The cluster computes the times, so this file has no calendar code.

import { afterRunning, now, sleepUntil } from "./clock.js";
import {
  LeaseLostError,
  TimedOutError,
  isTransient,
  messageOf,
  problemOf,
  traceOf,
  usageError,
  warn,
} from "./errors.js";
import type { Lease } from "./lease.js";
import {
  PERIOD_MAX,
  SCHEDULES_VERSION,
  SCHEDULE_AGE_MAX,
  SCHEDULE_PAUSE,
  TURN_MAX,
} from "./limits.js";
import { isAbort } from "./lock.js";
import { type OccurrenceOptions, runOccurrence } from "./occurrence.js";
import { requireVersion } from "./once.js";
import { type Terms, checkCallback, checkKeys, checkRange, parseTerms } from "./options.js";
import { Scope } from "./scope.js";
import { SERVICE_OPTIONS, canOutlast, untilShutdown } from "./service.js";
import type { Session } from "./session.js";
import { type Schemas, withQuery } from "./wire.js";

export interface ScheduleOptions extends Omit<OccurrenceOptions, "timeoutMs" | "rememberMs"> {
  /** A cron expression, such as `0 3 * * *` or `@daily`. */
  cron: string;
  /** The time zone of `cron`, such as `Europe/London` or `UTC`. */
  zone: string;
  /** The latest missed occurrence still runs if it is at most this old. Default: one hour. */
  catchUpMs?: number;
  /** Shuts `schedule` down. */
  signal?: AbortSignal;
}

/** A `Job` that also gets the scheduled time of its occurrence. */
export type ScheduledJob = (lease: Lease, key: string, scheduledAt: Date) => unknown;

/** The cluster's instruction to run an occurrence, or else to sleep. */
type Step = Schemas["SchedulePlan"];

const OPTIONS = ["cron", "zone", "catchUpMs", "maxTimeMs", "atMostOnce", "countFailures"];

/**
 * One call of `schedule`.
 * @internal
 */
export class Scheduler {
  readonly #terms: Terms;
  readonly #startedMs = Date.now();
  /** From the latest response. */
  #afterMs: number | undefined;

  constructor(
    private readonly session: Session,
    private readonly name: string,
    private readonly options: ScheduleOptions,
    private readonly job: ScheduledJob,
  ) {
    checkCallback(job);
    checkKeys(options, [...OPTIONS, ...SERVICE_OPTIONS]);
    if (typeof options.cron !== "string" || typeof options.zone !== "string")
      throw usageError('schedule needs cron and zone, as in { cron: "0 3 * * *", zone: "UTC" }');
    checkRange("catchUpMs", options.catchUpMs ?? 0, 0, PERIOD_MAX);
    this.#terms = parseTerms(options, "stopMarginMs", ...OPTIONS);
    this.#terms.stopMarginMs ??= this.#terms.ttlMs / 5;
  }

  run(): Promise<void> {
    return untilShutdown(this.session, "schedule", this.options.signal, async (shutdown) => {
      while (!shutdown.aborted) {
        try {
          await this.#step(shutdown);
        } catch (error) {
          if (shutdown.aborted) return;
          if (!canOutlast(this.session, error)) throw error;
          warn(
            "TENURE_SCHEDULE",
            `still reading the schedule of "${this.name}": ${messageOf(error)}`,
          );
          await sleepUntil(now() + SCHEDULE_PAUSE, shutdown);
        }
      }
    });
  }

  /** Asks the cluster what to do, and does it. */
  async #step(signal: AbortSignal): Promise<void> {
    const { session, name } = this;
    const { cron, zone, catchUpMs } = this.options;
    using turn = await session.turns.take(signal);
    const endTurn = (): void => turn[Symbol.dispose]();
    // This call waits through an outage, so that the schedules share one warning.
    await requireVersion(session, { ...this.#terms, signal }, SCHEDULES_VERSION);
    let askedAt: number | undefined;
    const path = (): string => {
      askedAt ??= now();
      return withQuery("/v1/schedule", {
        namespace: session.namespace,
        name,
        cron,
        zone,
        repeat: "true",
        now_ms: Date.now(),
        started_ms: this.#startedMs,
        after_ms: this.#afterMs,
        catch_up_ms: catchUpMs && Math.round(catchUpMs),
      });
    };
    const deadline = now() + SCHEDULE_AGE_MAX;
    let step: Step;
    try {
      step = await session.read(path, signal, { deadline, isWaiting: true, priority: "wait" });
    } catch (error) {
      // The read has only queued behind other jobs, or the next step waits for the cluster.
      const isQuiet = askedAt === undefined || !session.cluster.isConnected;
      if (isQuiet && isTransient(error) && !problemOf(error)) return;
      throw error;
    }
    this.#afterMs = step.after_ms;
    for (const warning of step.warnings) warn("TENURE_SCHEDULE", warning);
    if (step.due) return await this.#runDue(step, signal, endTurn);
    endTurn();
    await sleepUntil(askedAt! + step.wait_ms, signal);
  }

  /** Tries the due occurrence once. Rejects only if `schedule` must end. */
  async #runDue(step: Step, shutdown: AbortSignal, endTurn: () => void): Promise<void> {
    const { cron, zone, remember_ms: rememberMs, timeout_ms: timeoutMs } = step;
    const { key, scheduled_at_ms } = step.due!;
    using scope = new Scope(shutdown); // A run must leave no listener on the long-lived signal.
    const terms = { ...this.#terms, signal: scope.signal, timeoutMs, waitEnd: now() + timeoutMs };
    const options = { ...this.options, key, rememberMs, cron, zone };
    // A run that waits for another replica must not delay the other schedules.
    using timer = afterRunning(TURN_MAX, endTurn);
    let hasStarted = false;
    try {
      await runOccurrence(this.session, this.name, terms, options, (lease) => {
        hasStarted = true;
        endTurn();
        return this.job(lease, key, new Date(scheduled_at_ms));
      });
    } catch (error) {
      const isLoss = error instanceof LeaseLostError;
      if (shutdown.aborted && (isAbort(error) || (isLoss && error.why === "closed"))) return;
      const isAboutRun = hasStarted || isLoss || error instanceof TimedOutError;
      if (!isAboutRun && !canOutlast(this.session, error)) throw error;
      const detail = hasStarted ? traceOf(error) : messageOf(error);
      warn("TENURE_WORK_FAILED", `the run of "${this.name}" for ${key} has failed: ${detail}`);
    }
  }
}
