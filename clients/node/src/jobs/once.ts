import { isDone, problemOf } from "../connections/problems.js";
import type { Work } from "../lease.js";
import type { Keeper } from "../leases/keeper.js";
import { lock } from "../leases/lock.js";
import type { Session } from "../leases/session.js";
import type { OnceOptions } from "../options.js";
import type { OnceResult } from "../results.js";
import { exactNow, now, sleepUntil } from "../runtime/clock.js";
import { COOLDOWN_FLOOR, PERIOD_MAX } from "../runtime/limits.js";
import {
  type Terms,
  canWait,
  checkCallback,
  checkRange,
  parseTerms,
} from "../settings/arguments.js";
import { execute, jobSignal, superviseJob } from "./execution.js";
import { checkCooldownLimit, requireVersion } from "./preconditions.js";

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
