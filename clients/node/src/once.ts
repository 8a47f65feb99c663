import { now, sleepUntil } from "./clock.js";
import { errorFor, isDone, problemOf, usageError } from "./errors.js";
import type { Keeper } from "./keeper.js";
import type { Work } from "./lease.js";
import { PERIOD_MAX } from "./limits.js";
import { lock, runUnder } from "./lock.js";
import { type LeaseOptions, type Terms, checkCallback, checkRange, parseTerms } from "./options.js";
import { Scope } from "./scope.js";
import type { Session } from "./session.js";

export interface OnceOptions extends LeaseOptions {
  /** The interval of the schedule: 1 s to 366 days. */
  periodMs: number;
  /** Treats the job as done for this period even if it throws, unless it was aborted. */
  countFailures?: boolean;
}

export type OnceResult<T> = { ran: true; result: T } | { ran: false };

/** @internal */
export async function runOnce<T>(
  session: Session,
  name: string,
  options: OnceOptions,
  job: Work<T>,
): Promise<OnceResult<T>> {
  checkCallback(job);
  const terms = parseTerms(options, "periodMs", "countFailures");
  checkRange("periodMs", options.periodMs, 1000, PERIOD_MAX);
  const validity = 0.9 * options.periodMs;
  if (terms.timeoutMs === undefined) terms.waitEnd = now() + validity;
  const keeper = await lockUnlessDone(session, name, terms, options.periodMs);
  if (!keeper) return { ran: false };
  try {
    await checkCooldownLimit(keeper, options.periodMs);
    keeper.scope.signal.throwIfAborted();
  } catch (error) {
    await keeper.giveUp().catch(() => {}); // A failed release continues in the background.
    throw error;
  }
  const cooldownEnd = now() + validity;
  const done = { cooldown: () => cooldownEnd - now() };
  return {
    ran: true,
    result: await runUnder(keeper, job, done, options.countFailures ? done : {}),
  };
}

async function lockUnlessDone(
  session: Session,
  name: string,
  terms: Terms,
  periodMs: number,
): Promise<Keeper | undefined> {
  using scope = session.scope(terms.signal);
  await requireCooldowns(session, terms, scope.signal);
  for (;;) {
    try {
      return await lock(session, name, terms);
    } catch (error) {
      const problem = problemOf(error);
      if (!isDone(problem)) throw error;
      const remaining = Math.max(problem?.remaining_ms ?? Infinity, 10);
      if (remaining > periodMs / 10) return undefined;
      if (terms.timeoutMs === undefined) terms.waitEnd += remaining;
      else if (now() + remaining > terms.waitEnd) return undefined;
      // The cooldown belongs to the previous period. Skipping this run would leave a gap.
      await sleepUntil(now() + remaining, scope.signal);
    }
  }
}

/** Rejects a period whose release the cluster would refuse. The job would then run again. */
async function checkCooldownLimit(keeper: Keeper, periodMs: number): Promise<void> {
  const { session, terms } = keeper.claimant;
  using scope = new Scope(terms.signal, keeper.scope.signal);
  // An overloaded member rejects reads first, so try for as long as the caller would wait.
  const deadline = Math.max(terms.waitEnd, session.deadline());
  const limit = (await session.get(keeper.grant.name, scope.signal, { deadline }))
    .release_cooldown_ms_max;
  if (periodMs <= (limit ?? Infinity)) return;
  throw usageError(
    `periodMs is ${periodMs}, but namespace "${session.namespace}" limits the cooldown of a release to ` +
      `${limit} ms. The job has not started; shorten the period, or raise the limit with ` +
      "`tenure namespace set --release-cooldown-max`",
    "bad_ttl",
  );
}

/** Rejects an old cluster before the job runs, instead of at the release after it. */
async function requireCooldowns(
  session: Session,
  terms: Terms,
  signal: AbortSignal,
): Promise<void> {
  const deadline = Math.max(session.deadline(), session.settings.isLazy ? terms.waitEnd : 0);
  try {
    await session.read("/v1/hello?needs=3", signal, { deadline, isWaiting: terms.timeoutMs !== 0 });
  } catch (error) {
    if (problemOf(error)?.code !== "not_found") throw error;
    throw errorFor({
      code: "version",
      message:
        "once needs cluster version 3: upgrade all servers, then run `tenure members upgrade`",
    });
  }
}
