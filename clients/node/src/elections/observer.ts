// Follows the leader of an election, without a campaign.

import { isDeepStrictEqual } from "node:util";
import { hasCode, isTransient, problemOf } from "../connections/problems.js";
import type { Session } from "../leases/session.js";
import { watch } from "../leases/watch.js";
import type { LeaseState } from "../messages.js";
import type { Leader } from "../results.js";
import { now, sleepUntil } from "../runtime/clock.js";
import { BACKOFF_MIN } from "../runtime/limits.js";

export async function* observe(
  session: Session,
  name: string,
  signal?: AbortSignal,
): AsyncGenerator<Leader | null, void> {
  using scope = session.scope(signal);
  let last: Leader | null | undefined;
  for (;;) {
    try {
      for await (const leader of follow(session, name, scope.signal)) {
        if (!isDeepStrictEqual(leader, last)) yield (last = leader);
      }
    } catch (error) {
      scope.signal.throwIfAborted();
      if (!isTransient(error) && !hasCode(problemOf(error), "compacted", "index_ahead"))
        throw error;
      await sleepUntil(now() + BACKOFF_MIN, scope.signal);
    }
  }
}

/** Reads the leader now and after each change. */
async function* follow(
  session: Session,
  name: string,
  signal: AbortSignal,
): AsyncGenerator<Leader | null> {
  let state = await session.get(name, signal, { isWaiting: true });
  yield leaderOf(state);
  for await (const event of watch(session, { name, after: state.revision, signal })) {
    if (event.revision <= state.revision) continue;
    state = await session.get(name, signal, { isWaiting: true });
    yield leaderOf(state);
  }
}

/** Ignores an unconfirmed grant, whose holder may have died in the queue. */
export function leaderOf({ held }: LeaseState): Leader | null {
  return held?.confirmed
    ? { holder: held.holder.normalize(), token: held.token, value: held.value ?? "" }
    : null;
}
