package tenure.internal.lease;

/**
 * Chooses the ttls of a grant that must last until a fixed instant, even if its holder is cut off.
 *
 * <p>No field tells an application its namespace's longest ttl. After a refusal, a binary search
 * finds it, in whole seconds. Pure.
 */
final class Limit {
  private static final long STEP_MS = 1_000;

  private final long baseTtl;
  private long end;

  /** The longest ttl that was accepted, and the shortest that was refused. */
  private long accepted;

  private long refused = Long.MAX_VALUE;

  Limit(long end, long baseTtl) {
    this.end = end;
    this.baseTtl = baseTtl;
    accepted = baseTtl;
  }

  void postponeTo(long later) {
    end = Math.max(end, later);
  }

  long nextTtl(long now) {
    long wanted = Math.max(baseTtl, Math.min(end - now, Request.TTL_MS_MAX));
    if (wanted <= accepted || refused == Long.MAX_VALUE) {
      return wanted;
    }
    long least = accepted / STEP_MS + 1;
    long most = (refused - 1) / STEP_MS;
    return least > most ? accepted : Math.min(wanted, (least + most) / 2 * STEP_MS);
  }

  /** Whether a longer ttl than any so far is needed, and may be allowed. */
  boolean canGrow(long now) {
    return nextTtl(now) > accepted;
  }

  /** Whether the namespace allows a ttl that lasts until the end. */
  boolean isCovered(long now) {
    return end - now <= accepted;
  }

  void accept(long ttl) {
    accepted = Math.max(accepted, ttl);
  }

  void refuse(long ttl) {
    refused = ttl;
    if (accepted >= ttl) {
      accepted = baseTtl; // An operator has lowered the namespace's limit.
    }
  }
}
