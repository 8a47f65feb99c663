// Runs a job on a schedule. The cluster computes the times, so this file has no calendar code.

import { afterRunning, now, sleepUntil } from "./clock.js";
import { LeaseLostError, TimedOutError, messageOf, traceOf, usageError, warn } from "./errors.js";
import { Skip } from "./job.js";
import type { Lease } from "./lease.js";
import {
  ATTEMPTS_MAX,
  DAY,
  PERIOD_MAX,
  SCHEDULES_VERSION,
  SCHEDULE_PAUSE,
  TURN_MAX,
} from "./limits.js";
import { isAbort } from "./lock.js";
import { type OccurrenceOptions, runOccurrence } from "./occurrence.js";
import { requireVersion } from "./once.js";
import { type Terms, checkCallback, checkKeys, checkRange, parseTerms } from "./options.js";
import { Planner, type Step } from "./planner.js";
import { Scope } from "./scope.js";
import { SERVICE_OPTIONS, canOutlast, untilShutdown } from "./service.js";
import type { Session } from "./session.js";

export interface ScheduleOptions extends Omit<OccurrenceOptions, "timeoutMs" | "rememberMs"> {
  /** A cron expression, such as `0 3 * * *` or `@daily`. */
  cron: string;
  /** The time zone of `cron`, such as `Europe/London` or `UTC`. */
  zone: string;
  /** The latest missed occurrence still runs if it is at most this old. Default: one hour. */
  catchUpMs?: number;
  /**
   * How many attempts of an occurrence may fail or time out, on all replicas together. Without it,
   * each replica tries once. Excludes `atMostOnce` and `countFailures`. Needs cluster version 12.
   */
  attempts?: number;
  /** With `attempts`: the pause after the first failure. It then doubles. Default: 10,000. */
  retryAfterMs?: number;
  /** How long a running job may continue at a shutdown: at most a day. Default: 0. */
  finishWithinMs?: number;
  /** Adds the first 200 bytes of an error's message, which can hold secrets, to its report. */
  reportMessages?: boolean;
  /** Shuts `schedule` down. */
  signal?: AbortSignal;
}

/** A `Job` that also gets the scheduled time of its occurrence. */
export type ScheduledJob = (lease: Lease, key: string, scheduledAt: Date) => unknown;

const OPTIONS = [
  "cron",
  "zone",
  "catchUpMs",
  "maxTimeMs",
  "atMostOnce",
  "countFailures",
  "attempts",
  "retryAfterMs",
  "finishWithinMs",
  "reportMessages",
];

function checkAttempts({
  attempts,
  retryAfterMs,
  atMostOnce,
  countFailures,
}: ScheduleOptions): void {
  if (attempts === undefined) {
    if (retryAfterMs === undefined) return;
    throw usageError("retryAfterMs needs attempts, as in { attempts: 4, retryAfterMs: 10_000 }");
  }
  checkRange("attempts", attempts, 1, ATTEMPTS_MAX);
  if (!Number.isInteger(attempts)) throw usageError(`attempts must be whole, not ${attempts}`);
  checkRange("retryAfterMs", retryAfterMs ?? 0, 0, PERIOD_MAX);
  if (atMostOnce || countFailures)
    throw usageError(
      "attempts excludes atMostOnce and countFailures, which never repeat a failure",
    );
}

/**
 * One call of `schedule`.
 * @internal
 */
export class Scheduler {
  readonly #terms: Terms;
  readonly #planner: Planner;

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
    checkRange("finishWithinMs", options.finishWithinMs ?? 0, 0, DAY);
    checkAttempts(options);
    // The text "false", as from a variable, would disclose the messages.
    if (typeof (options.reportMessages ?? false) !== "boolean")
      throw usageError("reportMessages must be true or false");
    this.#planner = new Planner(session, name, options);
    this.#terms = parseTerms(options, "stopMarginMs", ...OPTIONS);
    this.#terms.stopMarginMs ??= this.#terms.ttlMs / 5;
    this.#terms.finishWithinMs ??= 0;
  }

  run(): Promise<void> {
    const { signal, finishWithinMs } = this.#terms;
    const loop = (shutdown: AbortSignal): Promise<void> => this.#loop(shutdown);
    return untilShutdown(this.session, "schedule", signal, loop, finishWithinMs);
  }

  async #loop(shutdown: AbortSignal): Promise<void> {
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
  }

  /** Asks the cluster what to do, and does it. */
  async #step(signal: AbortSignal): Promise<void> {
    const { session } = this;
    using turn = await session.turns.take(signal);
    const endTurn = (): void => turn[Symbol.dispose]();
    // This call waits through an outage, so that the schedules share one warning.
    await requireVersion(session, { ...this.#terms, signal }, SCHEDULES_VERSION);
    const step = await this.#planner.next(signal);
    if (!step) return;
    if (step.due) return await this.#runDue(step, signal, endTurn);
    endTurn();
    await sleepUntil(step.wakeAt, signal);
  }

  /** Tries the due occurrence once. Rejects only if `schedule` must end. */
  async #runDue(step: Step, shutdown: AbortSignal, endTurn: () => void): Promise<void> {
    const { cron, zone, remember_ms: rememberMs, timeout_ms: timeoutMs } = step;
    const { key, scheduled_at_ms } = step.due!;
    using scope = new Scope(shutdown); // A run must leave no listener on the long-lived signal.
    const terms = { ...this.#terms, signal: scope.signal, timeoutMs, waitEnd: now() + timeoutMs };
    const mayStart = (signal: AbortSignal): Promise<boolean> => this.#planner.mayStart(key, signal);
    const options = { ...this.options, key, rememberMs, cron, zone, mayStart };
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
      if (error instanceof Skip) return;
      const isLoss = error instanceof LeaseLostError;
      if (shutdown.aborted && (isAbort(error) || (isLoss && error.why === "closed"))) return;
      const isAboutRun = hasStarted || isLoss || error instanceof TimedOutError;
      if (!isAboutRun && !canOutlast(this.session, error)) throw error;
      const detail = hasStarted ? traceOf(error) : messageOf(error);
      warn("TENURE_WORK_FAILED", `the run of "${this.name}" for ${key} has failed: ${detail}`);
    }
  }
}
