package tenure;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import tenure.internal.loop.Clock;

/** The options of a lock. Immutable: each method returns a changed copy. */
public final class LockOptions {
  @Nullable Long ttl;
  @Nullable String holder;
  @Nullable String value;
  long timeout = Clock.NEVER;
  long outageTimeout = Clock.NEVER;
  @Nullable Long limit;

  private LockOptions() {}

  /** Returns the default options. */
  public static LockOptions defaults() {
    return new LockOptions();
  }

  /** Sets how long the lease outlasts a crash of this process. The default is the client's ttl. */
  public LockOptions ttl(Duration ttl) {
    LockOptions copy = copy();
    copy.ttl = Arguments.ttl(ttl);
    return copy;
  }

  /** Sets the holder's name. The default is the client's holder. */
  public LockOptions holder(String holder) {
    LockOptions copy = copy();
    copy.holder = Arguments.name("holder", holder);
    return copy;
  }

  /** Sets a value of up to 1 KiB that readers of the lease see, such as an address. */
  public LockOptions value(String value) {
    LockOptions copy = copy();
    copy.value = Arguments.value(value);
    return copy;
  }

  /**
   * Limits the wait of {@code lock} for another holder. Zero tries once. Without a response from
   * the cluster, the call takes 2 s longer, and at least the request timeout.
   */
  public LockOptions timeout(Duration timeout) {
    LockOptions copy = copy();
    copy.timeout = Arguments.millis("timeout", timeout);
    return copy;
  }

  /**
   * Makes the call fail once the cluster has been unreachable for this long. Later calls in that
   * outage fail at once. A wait for another holder continues.
   */
  public LockOptions outageTimeout(Duration outageTimeout) {
    LockOptions copy = copy();
    copy.outageTimeout = Arguments.positive("outageTimeout", outageTimeout);
    return copy;
  }

  /** Gives the lock a {@linkplain Lease#setLimit hard limit}, counted from its grant. */
  public LockOptions limit(Duration limit) {
    LockOptions copy = copy();
    copy.limit = Arguments.millis("limit", limit);
    return copy;
  }

  private LockOptions copy() {
    LockOptions copy = new LockOptions();
    copy.ttl = ttl;
    copy.holder = holder;
    copy.value = value;
    copy.timeout = timeout;
    copy.outageTimeout = outageTimeout;
    copy.limit = limit;
    return copy;
  }
}
