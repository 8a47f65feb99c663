// The requests with which a scheduler asks the cluster what to do.

import { isTransient, problemOf } from "../connections/problems.js";
import { type Query, withQuery } from "../connections/wire.js";
import type { Session } from "../leases/session.js";
import type { Schemas } from "../messages.js";
import { now } from "../runtime/clock.js";
import { SCHEDULE_AGE_MAX, VERDICT_WAIT } from "../runtime/limits.js";
import { messageOf, withContext } from "../runtime/thrown.js";

/** The cluster's instruction to run an occurrence, or else to sleep until `wakeAt`. */
export type Step = Schemas["Plan"] & { wakeAt: number };

/** The options of `schedule` that the cluster applies. */
interface Rules {
  cron: string;
  zone: string;
  catchUpMs?: number;
  attempts?: number;
  retryAfterMs?: number;
}

export class Planner {
  readonly #startedMs = Date.now();
  /** From the latest response. */
  #afterMs: number | undefined;
  /** Whether a warning has reported a failed registration. */
  #hasWarned = false;

  constructor(
    private readonly session: Session,
    private readonly name: string,
    private readonly rules: Rules,
  ) {}

  /** Returns undefined if the caller should ask again. */
  async next(signal: AbortSignal): Promise<Step | undefined> {
    const { session } = this;
    let askedAt: number | undefined;
    const path = (): string => {
      askedAt ??= now();
      return withQuery("/v1/jobs/plan", this.#query());
    };
    const deadline = now() + SCHEDULE_AGE_MAX;
    let plan: Schemas["Plan"];
    try {
      plan = await session.read(path, signal, { deadline, isWaiting: true, priority: "wait" });
    } catch (error) {
      // The read has only queued behind other jobs, or the next step waits for the cluster.
      const isQuiet = askedAt === undefined || !session.cluster.isConnected;
      if (isQuiet && isTransient(error) && !problemOf(error)) return undefined;
      throw error;
    }
    this.#afterMs = plan.after_ms;
    for (const warning of plan.warnings) session.log.warn("TENURE_SCHEDULE", warning);
    if (plan.register) await this.#register(signal);
    return { ...plan, wakeAt: askedAt! + plan.wait_ms };
  }

  /** The caller must hold both leases of `key`, so that the answer counts every earlier attempt. */
  async mayStart(key: string, signal: AbortSignal): Promise<boolean> {
    const path = (): string => withQuery("/v1/jobs/may-start", { ...this.#query(), key });
    const timing = { deadline: now() + VERDICT_WAIT };
    try {
      const { verdict } = await this.session.read<Schemas["StartVerdict"]>(path, signal, timing);
      return verdict === "start";
    } catch (error) {
      throw withContext(error, "the job has not started, because the cluster has not permitted it");
    }
  }

  /** Rejects only if `signal` aborts, because a job also runs without a registration. */
  async #register(signal: AbortSignal): Promise<void> {
    const { session, name } = this;
    const { cron, zone } = this.rules;
    const body = { namespace: session.namespace, name, cron, zone, now_ms: Date.now() };
    try {
      await session.send({ path: "/v1/jobs/register", body }, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (this.#hasWarned) return;
      this.#hasWarned = true;
      session.log.warn(
        "TENURE_SCHEDULE",
        `cannot register "${name}", which still runs: ${messageOf(error)}`,
      );
    }
  }

  #query(): Query {
    const { cron, zone, catchUpMs, attempts, retryAfterMs } = this.rules;
    return {
      namespace: this.session.namespace,
      name: this.name,
      cron,
      zone,
      repeat: "true",
      now_ms: Date.now(),
      started_ms: this.#startedMs,
      after_ms: this.#afterMs,
      catch_up_ms: catchUpMs && Math.round(catchUpMs),
      attempts,
      retry_after_ms: retryAfterMs && Math.round(retryAfterMs),
    };
  }
}
