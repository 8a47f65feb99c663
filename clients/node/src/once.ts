import { exactNow, now, sleepUntil } from "./clock.js";
import { errorFor, isDone, problemOf, usageError } from "./errors.js";
import { execute, jobSignal, superviseJob } from "./execution.js";
import type { Keeper } from "./keeper.js";
import type { Work } from "./lease.js";
import { COOLDOWNS_VERSION, COOLDOWN_FLOOR, PERIOD_MAX, SCHEDULES_VERSION } from "./limits.js";
import { lock } from "./lock.js";
import {
  type JobOptions,
  type Terms,
  canWait,
  checkCallback,
  checkRange,
  parseTerms,
} from "./options.js";
import { Scope } from "./scope.js";
import type { Session } from "./session.js";
import type { Schemas } from "./wire.js";

export interface OnceOptions extends JobOptions {
  /** Runs start at least 90% of this time apart: 1 s to 366 days. */
  periodMs: number;
  /** Treats the job as done for this period even if it throws, unless it was aborted. */
  countFailures?: boolean;
}

export type OnceResult<T> = { ran: true; result: T } | { ran: false };

/** @internal */
export function runOnce<T>(
  session: Session,
  name: string,
  options: OnceOptions,
  job: Work<T>,
): Promise<OnceResult<T>> {
  checkCallback(job);
  const terms = parseTerms(options, "periodMs", "countFailures", "stopMarginMs");
  checkRange("periodMs", options.periodMs, 1000, PERIOD_MAX);
  return superviseJob(session, terms, (terms) => runUnlessDone(session, name, terms, options, job));
}

async function runUnlessDone<T>(
  session: Session,
  name: string,
  terms: Terms,
  options: OnceOptions,
  job: Work<T>,
): Promise<OnceResult<T>> {
  const validity = 0.9 * options.periodMs;
  if (terms.timeoutMs === undefined) terms.waitEnd = now() + validity;
  const keeper = await lockUnlessDone(session, name, terms, options.periodMs);
  if (!keeper) return { ran: false };
  const cooldownEnd = now() + validity;
  // Even a long job leaves a cooldown, because its waiters learn of the success only from that.
  const floor = Math.min(options.periodMs / 10, COOLDOWN_FLOOR);
  const cooldown = (): number => Math.max(cooldownEnd - now(), floor);
  const done = { cooldown, isRecord: true, caller: terms.signal };
  const end = await execute(keeper, terms, jobSignal(keeper, terms), job);
  if (end.outcome === "succeeded") {
    await keeper.giveUp(done);
    return { ran: true, result: end.result };
  }
  const counts = end.outcome === "failed" && options.countFailures;
  await keeper.giveUp(counts ? done : {}).catch(() => {}); // The job's error takes precedence.
  throw end.error;
}

/** Returns undefined if the job has run in this period, or since the call began. */
async function lockUnlessDone(
  session: Session,
  name: string,
  terms: Terms,
  periodMs: number,
): Promise<Keeper | undefined> {
  const began = now();
  using scope = session.scope(terms.signal);
  await requireVersion(session, terms);
  for (;;) {
    let keeper: Keeper | undefined;
    try {
      keeper = await lock(session, name, terms);
      await checkCooldownLimit(keeper, "periodMs", periodMs);
      return keeper;
    } catch (error) {
      const wasLost = keeper?.loss !== undefined;
      await keeper?.giveUp().catch(() => {}); // A failed release continues in the background.
      if (wasLost && canWait(terms)) continue;
      const problem = problemOf(error);
      if (!problem?.end || !isDone(problem)) throw error;
      const remaining = Math.max(problem.remaining_ms ?? Infinity, 10);
      if (remaining > periodMs / 10 || problem.end.ago_ms <= exactNow() - began) return undefined;
      if (terms.timeoutMs === undefined) terms.waitEnd += remaining;
      else if (now() + remaining > terms.waitEnd) return undefined;
      // The cooldown belongs to the previous period. Skipping this run would leave a gap.
      await sleepUntil(now() + remaining, scope.signal);
    }
  }
}

/**
 * Rejects a cooldown whose release the cluster would refuse. The job would then run again. `option`
 * is the caller's name for the cooldown.
 *
 * @internal
 */
export async function checkCooldownLimit(
  keeper: Keeper,
  option: string,
  ms: number,
): Promise<void> {
  const { session, terms } = keeper.claimant;
  using scope = new Scope(terms.signal, keeper.scope.signal);
  // An overloaded member rejects reads first, so try for as long as the caller would wait.
  const deadline = Math.max(terms.waitEnd, session.deadline());
  const limit = (await session.get(keeper.grant.name, scope.signal, { deadline }))
    .release_cooldown_ms_max;
  if (ms <= (limit ?? Infinity)) return keeper.scope.signal.throwIfAborted();
  throw usageError(
    `${option} is ${ms}, but namespace "${session.namespace}" limits the cooldown of a release to ` +
      `${limit} ms. The job has not started; give a lower ${option}, or raise the limit with ` +
      "`tenure namespace set --release-cooldown-max`",
    "bad_ttl",
  );
}

/**
 * Rejects an old cluster before the job runs, instead of at the release after it. Waits for the
 * cluster as long as the call would wait for a lease.
 *
 * @internal
 */
export async function requireVersion(
  session: Session,
  terms: Terms,
  version = COOLDOWNS_VERSION,
): Promise<Pick<Schemas["Welcome"], "cluster_version" | "cluster_version_max">> {
  const { cluster } = session;
  // The version never falls, and `cluster` learns of later ones by itself.
  if (cluster.isConnected && cluster.version >= Math.max(version, SCHEDULES_VERSION))
    return { cluster_version: cluster.version };
  using scope = session.scope(terms.signal);
  const deadline = Math.max(session.deadline(), terms.waitEnd);
  try {
    const timing = { deadline, isWaiting: terms.timeoutMs !== 0 };
    const path = `/v1/hello?needs=${version}`;
    const welcome = await session.read<Schemas["Welcome"]>(path, scope.signal, timing);
    cluster.noteVersion(welcome.cluster_version);
    return welcome;
  } catch (error) {
    if (problemOf(error)?.code !== "not_found") throw error;
    throw errorFor({
      code: "version",
      message: `this job needs cluster version ${version}: upgrade all servers, then run \`tenure members upgrade\``,
    });
  }
}
