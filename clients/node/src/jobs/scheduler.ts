// Runs a job on a schedule. The cluster computes the times, so this file has no calendar code.
//
// The cluster also decides on retries. A failed run reports its outcome (run.ts), and the loop here
// asks for the next step (planner.ts). A retry is a step in which the same occurrence is due again.

import { LeaseLostError, TimedOutError, usageError } from "../errors.js";
import type { ScheduledJob } from "../lease.js";
import { SERVICE_OPTIONS, canOutlast, untilShutdown } from "../leases/service.js";
import type { Session } from "../leases/session.js";
import type { ScheduleOptions } from "../options.js";
import { afterRunning, now, sleepUntil } from "../runtime/clock.js";
import { ATTEMPTS_MAX, DAY, PERIOD_MAX, SCHEDULE_PAUSE, TURN_MAX } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { isAbort, messageOf, traceOf } from "../runtime/thrown.js";
import {
  type Terms,
  checkCallback,
  checkKeys,
  checkRange,
  parseWorkTerms,
} from "../settings/arguments.js";
import { runOccurrence } from "./occurrence.js";
import { Planner, type Step } from "./planner.js";
import { Skip } from "./run.js";
import { turnsOf } from "./turns.js";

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

/** One call of `schedule`. */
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
    this.#terms = parseWorkTerms(options, ...OPTIONS);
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
        this.session.log.warn(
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
    using turn = await turnsOf(session).take(signal);
    const endTurn = (): void => turn[Symbol.dispose]();
    // This call waits through an outage, so that the schedules share one warning.
    await session.awaitMember(signal);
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
      this.session.log.error(
        "TENURE_WORK_FAILED",
        `the run of "${this.name}" for ${key} has failed: ${detail}`,
      );
    }
  }
}
