import { hasCode, refusalOf } from "../connections/problems.js";
import { OtherClusterError } from "../errors.js";
import type { Session } from "../leases/session.js";
import { watch } from "../leases/watch.js";
import type { LeaseEvent } from "../messages.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN, CAMPAIGN_PAUSE_MAX } from "../runtime/limits.js";

/**
 * Watches leases, to report a revoke before the next extend does. `read` reads their state before
 * each stream, and returns its revision.
 *
 * Returns an error if every endpoint belongs to another cluster. Any other failure here only delays
 * the notice.
 */
export async function keepWatching(
  session: Session,
  options: { name?: string; prefix?: string; signal: AbortSignal },
  read: () => Promise<bigint>,
  onEvent: (event: LeaseEvent) => void,
): Promise<OtherClusterError | undefined> {
  const { signal } = options;
  for (let pause = BACKOFF_MIN; !signal.aborted; pause = Math.min(2 * pause, CAMPAIGN_PAUSE_MAX)) {
    try {
      const after = await read();
      const since = now();
      try {
        for await (const event of watch(session, { ...options, after }, { isPassive: true }))
          onEvent(event);
      } finally {
        if (now() - since > pause) pause = BACKOFF_MIN; // A proxy may close every idle stream.
      }
    } catch (error) {
      if (error instanceof OtherClusterError) return error;
      if (hasCode(refusalOf(error), "forbidden")) break;
    }
    await sleepUntil(now() + pause, signal);
  }
  return undefined;
}
