package tenure.spring;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import tenure.Lease;
import tenure.RefusedException;
import tenure.TenureException;

/** One thread's lease of a registry's lock, until its last unlock has taken effect. */
final class Hold implements OpenLocks.Section {
  private static final Log LOG = LogFactory.getLog(Hold.class);
  private static final long MARGIN_MS_MAX = 1_000;
  private static final Set<String> LOSS_CODES = Set.of("lost", "stale_token", "not_yours");

  private final Thread thread = Thread.currentThread();

  /** The locks that lack their unlock. Only {@code thread} uses it. */
  private int count;

  /** The unlocks that wait for the end of a transaction. JTA can end one on another thread. */
  final AtomicInteger deferredUnlocks = new AtomicInteger();

  /**
   * Whether {@code thread} itself has had an exception since a renewal failed. Only it uses this.
   */
  boolean isOwnerTold;

  private final String key;
  private final Lease lease;
  private final CompletableFuture<Void> done;

  /** Is open while {@code count} is above 0. */
  private Fencing.@Nullable Scope scope;

  private final Predicate<Hold> removal;

  /** Until when the program may count on the lock, as of its lock or its last renewal. */
  private long promisedUntilNanos;

  /** Whether a renewal has failed. The program then knows of the loss, and may never unlock. */
  private volatile boolean isGivenUp;

  Hold(String key, Lease lease, CompletableFuture<Void> done, Predicate<Hold> removal) {
    this.key = key;
    this.lease = lease;
    this.done = done;
    this.removal = removal;
    promisedUntilNanos = System.nanoTime() + lease.ttl().toNanos();
  }

  @Override
  public Lease lease() {
    return lease;
  }

  int count() {
    return count;
  }

  /** The locks that no effective unlock has ended yet. */
  int depth() {
    return count + deferredUnlocks.get();
  }

  void enter() {
    count++;
    if (count == 1) {
      scope = Fencing.enter(key, lease.token(), this::isHeld);
    }
  }

  void exit() {
    count--;
    if (count == 0) {
      closeScope();
    }
  }

  /** Removes this hold from its registry, and returns whether it was still there. */
  boolean forget() {
    return removal.test(this);
  }

  private void closeScope() {
    if (scope != null) {
      scope.close();
    }
  }

  /** False once the program was told of a loss, after which it need not unlock. */
  boolean expectsUnlock() {
    return !isGivenUp;
  }

  boolean isHeld() {
    return !isGivenUp && lease.isHeld();
  }

  boolean isEnding() {
    return lease.remaining().toMillis() <= Math.min(MARGIN_MS_MAX, lease.ttl().toMillis() / 5);
  }

  /** Returns whether the cluster has confirmed that the lease lasts for this time. */
  boolean renew(Duration ttl) {
    promise(ttl);
    return !isGivenUp && lease.internals().renew(ttl.toMillis());
  }

  private synchronized void promise(Duration ttl) {
    long untilNanos = System.nanoTime() + TimeUnit.NANOSECONDS.convert(ttl);
    if (untilNanos - promisedUntilNanos > 0) {
      promisedUntilNanos = untilNanos;
    }
  }

  /** Lets the lease expire, as in Redis. Another thread may still work under it until then. */
  void giveUp() {
    isGivenUp = true;
    lease.internals().letExpire("renewLock has failed");
    done.complete(null);
  }

  /** Releases the lease. Returns false if it was lost. */
  boolean end() {
    closeScope();
    done.complete(null);
    boolean wasHeld = isHeld();
    if (isGivenUp || isEnding()) {
      var _ = lease.releaseAsync();
      return wasHeld;
    }
    try {
      lease.release();
    } catch (TenureException e) {
      if (e instanceof RefusedException refusal && LOSS_CODES.contains(refusal.code())) {
        return false;
      }
      // The work was protected, and the client repeats an unanswered release.
      LOG.warn(lease.name() + ": the release is not confirmed: " + e.getMessage());
    }
    return wasHeld;
  }

  /** Other threads can renew the lock of a thread that has ended, so it lasts for its ttl. */
  @Override
  public synchronized boolean endIfAbandoned() {
    if (thread.isAlive()) {
      return false;
    }
    done.complete(null);
    if (System.nanoTime() - promisedUntilNanos < 0 || !forget()) {
      return false;
    }
    LOG.warn("releasing " + lease.name() + ": " + thread + " ended without an unlock");
    var _ = lease.releaseAsync();
    return true;
  }
}
