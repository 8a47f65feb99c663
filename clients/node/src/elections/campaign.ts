import { hasCode, isDone, problemOf } from "../connections/problems.js";
import { canOutlast } from "../leases/service.js";
import type { Session } from "../leases/session.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, CAMPAIGN_PAUSE_MAX } from "../runtime/limits.js";

/**
 * Repeats a step of a campaign through outages and cooldowns. Returns undefined on shutdown, and
 * throws only errors that waiting cannot cure.
 */
export async function keepTrying<T>(
  session: Session,
  shutdown: AbortSignal,
  step: () => Promise<T>,
): Promise<T | undefined> {
  for (
    let pause = BACKOFF_MIN;
    !shutdown.aborted;
    pause = Math.min(2 * pause, CAMPAIGN_PAUSE_MAX)
  ) {
    try {
      return await step();
    } catch (error) {
      if (shutdown.aborted) break;
      if (!canOutlast(session, error)) throw error;
      await sleepUntil(now() + pauseAfter(error, pause), shutdown);
    }
  }
  return undefined;
}

function pauseAfter(error: unknown, backoff: number): number {
  const problem = problemOf(error);
  if (isDone(problem)) return Math.min((problem?.remaining_ms ?? backoff) + 10, CAMPAIGN_PAUSE_MAX);
  // The next attempt goes to another member, and a rejection by all should show soon.
  return hasCode(problem, "unauthenticated") ? Math.min(backoff, 1000) : backoff;
}
