package tenure.internal.session;

import tenure.internal.loop.Clock;

/**
 * Slows down the reconnects of a client that every member sends away.
 *
 * <p>A full member admits only a few short sessions, so that holders can extend, and soon ends each
 * with {@code going}. A client that returned at once would take the turn of a holder.
 */
final class Rest {
  /** A link is short if its member sends {@code going} within this time. */
  private static final long SHORT_MS = 3_000;

  /** Short links count as consecutive if they are at most this far apart. */
  private static final long STREAK_MS = 30_000;

  /** A waiter keeps its place through the first two rests. */
  private static final long FIRST_MS = 2_000;

  /** The longest rest while a call needs a prompt answer. */
  private static final long PROMPT_MS_MAX = 1_000;

  /** The number of consecutive short links, and the time of the latest. */
  private int streak;

  private long shortAt = -Clock.NEVER;
  private long until;

  /** When the rest ends if no call needs a link. */
  long until() {
    return until;
  }

  /** When the rest ends for this call. */
  long until(Call call) {
    if (call.concernsGrant()) {
      return 0;
    }
    return call.verb.isStanding() ? until : Math.min(until, shortAt + PROMPT_MS_MAX);
  }

  /** A member has sent away a link of this age. Returns whether it causes a repeated rest. */
  boolean noteGoing(long age, int endpoints) {
    if (age >= SHORT_MS) {
      return false;
    }
    long now = Clock.now();
    streak = now - shortAt < STREAK_MS ? streak + 1 : 1;
    shortAt = now;
    // Another endpoint may have room, so each gets one try without a rest.
    if (streak <= endpoints) {
      return false;
    }
    long max = Math.min(Backoff.MAX_MS, FIRST_MS << Math.min(streak - endpoints - 1, 10));
    until = now + Backoff.jitter(max);
    return max > FIRST_MS;
  }
}
