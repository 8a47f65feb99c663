package tenure.internal.work;

import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Log;
import tenure.internal.loop.Promise;
import tenure.internal.loop.Threads;

/**
 * One run of the program's work under its leases. Public methods are thread-safe.
 *
 * <p>The work gets a new platform thread. An interrupt then reaches no other code, and does not
 * abandon a database call that later commits, as it would on a virtual thread.
 */
public final class Execution implements TermState {
  /** Work that ends this long after its time limit has ignored the cancellation. */
  private static final long OVERRUN_MS = 500;

  /** The program's work. */
  public interface Body {
    /** Runs it. */
    void run(Execution execution) throws Exception;
  }

  /** What came first: the work's own end, or a cause of cancellation. */
  enum End {
    BY_ITSELF,
    SHUTDOWN,
    LOSS,
    REVOKE,
    MARGIN,
    TIME_LIMIT
  }

  private final Promise<Boolean> leaseEnded = new Promise<>();
  private final Activity<?> activity;
  private final String title;
  private final List<Grant> grants;
  private final long maxTime;
  private final Thread thread;
  private final AtomicReference<@Nullable End> end = new AtomicReference<>();
  private final Promise<Boolean> returned = new Promise<>();

  /** Done when the thread has got its interrupt, or will get none. */
  private final Promise<Boolean> cancelled = new Promise<>();

  private volatile @Nullable Throwable error;
  private volatile long lostAt = Clock.NEVER;

  /** The first grant is the one whose token the work sees. */
  Execution(Activity<?> activity, String title, List<Grant> grants, long maxTime, Body body) {
    this.activity = activity;
    this.title = title;
    this.grants = grants;
    this.maxTime = maxTime;
    thread = Threads.create("tenure-work-" + activity.request.name(), () -> work(body));
    thread.setContextClassLoader(activity.classLoader);
  }

  /** The lease of the election or job. */
  private Grant grant() {
    return grants.get(0);
  }

  @Override
  public String name() {
    return grant().request.name();
  }

  @Override
  public long token() {
    return grant().token;
  }

  @Override
  public Promise<Boolean> leaseEnded() {
    return leaseEnded;
  }

  @Override
  public boolean isHeld() {
    return remaining() > 0;
  }

  @Override
  public boolean isCancelled() {
    return end.get() != null || !isHeld();
  }

  @Override
  public void awaitCancellation() {
    cancelled.await(Clock.NEVER);
    if (isCurrentThread()) {
      Thread.interrupted();
    }
  }

  boolean isCurrentThread() {
    return thread.equals(Thread.currentThread());
  }

  /** Negative while the leases are held. */
  long timeSinceLoss() {
    return Clock.now() - lostAt;
  }

  /** What the work has thrown. */
  @Nullable Throwable error() {
    return error;
  }

  /** Starts the work, cancels it if necessary, and returns when it has ended. */
  End supervise() {
    for (Grant grant : grants) {
      grant.ended.onDone(() -> leaseEnded.complete(true));
    }
    leaseEnded.onDone(() -> lostAt = Clock.now());
    long limitAt = Clock.now() + maxTime;
    thread.start();
    try {
      End cause = awaitCause(limitAt);
      if (end.compareAndSet(null, cause)) {
        cancel(cause);
      }
    } finally {
      cancelled.complete(true);
      // The caller releases the leases next.
      returned.await(Clock.NEVER);
    }
    End result = Objects.requireNonNull(end.get());
    long overrun = Clock.now() - limitAt;
    if (result == End.TIME_LIMIT && overrun >= OVERRUN_MS) {
      Log.warn(title + " ignored its cancellation for " + overrun + " ms, and stays timed out");
    }
    Throwable thrown = error;
    if (result != End.BY_ITSELF && thrown != null && !Reasons.isInterrupt(thrown)) {
      Log.error(title + " failed after its cancellation: " + Reasons.withRootCause(thrown), thrown);
    }
    return result;
  }

  private End awaitCause(long limitAt) {
    // A revoked leader steps down at once. A revoked job may finish while its lease lasts.
    Promise<?> notice = activity.request.isCandidate() ? grant().ending : leaseEnded;

    while (!returned.isDone()) {
      long remaining = remaining();
      long now = Clock.now();
      boolean isStopped = activity.stopped.isDone();
      long shutdownAt = activity.finishBy.get();
      long marginAt = now + remaining - activity.request.margin();
      if (notice.isDone() || remaining == 0) {
        return unlessRevoked(End.LOSS);
      } else if (now >= marginAt) {
        return unlessRevoked(End.MARGIN);
      } else if (now >= limitAt) {
        return End.TIME_LIMIT;
      } else if (now >= shutdownAt) {
        return End.SHUTDOWN;
      }
      long next = Collections.min(List.of(now + Clock.POLL_MS, marginAt, limitAt, shutdownAt));
      if (isStopped) {
        returned.await(next, notice);
      } else {
        returned.await(next, notice, activity.stopped);
      }
    }
    return End.BY_ITSELF;
  }

  private void cancel(End cause) {
    thread.interrupt();
    cancelled.complete(true);
    if (cause == End.TIME_LIMIT) {
      Log.warn(title + " is cancelled: it has reached its " + Reasons.timeLimit(maxTime));
    } else if (cause == End.SHUTDOWN && !activity.request.isCandidate()) {
      Log.warn(title + " is cancelled by a shutdown, and is no success");
    } else if (cause == End.MARGIN) {
      Log.warn(
          title
              + " is cancelled, because no extend succeeded before its stop margin: "
              + activity.session.describeDelay());
    }
  }

  private void work(Body body) {
    try {
      if (isHeld()) {
        body.run(this);
      }
    } catch (Throwable thrown) {
      error = thrown;
    }
    try {
      end.compareAndSet(null, endAtReturn());
    } finally {
      returned.complete(true);
    }
  }

  /** The work can notice a loss or a close, and return, before the supervisor does. */
  private End endAtReturn() {
    if (!isHeld() || (activity.request.isCandidate() && grant().isRevoked())) {
      return unlessRevoked(End.LOSS);
    }
    if (activity.client.isClosing()) {
      activity.stop();
    }
    return Clock.now() >= activity.finishBy.get() ? End.SHUTDOWN : End.BY_ITSELF;
  }

  private End unlessRevoked(End cause) {
    return grants.stream().anyMatch(Grant::isRevoked) ? End.REVOKE : cause;
  }

  private long remaining() {
    return grants.stream().mapToLong(Grant::remaining).min().orElse(0);
  }
}
