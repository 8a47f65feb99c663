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
 * <p>One thread runs the work, and another supervises it. A leader or a job gets a new platform
 * thread. A lock's work stays on its caller's thread, which gets no interrupt after the work's end.
 */
public final class Execution implements TermState {
  /** Work that ends this long after its time limit has ignored the cancellation. */
  private static final long OVERRUN_MS = 500;

  private static final ThreadLocal<@Nullable Execution> CURRENT = new ThreadLocal<>();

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

  private final Promise<Boolean> leaseEnding = new Promise<>();
  private final Promise<Boolean> leaseEnded = new Promise<>();
  private final Activity<?> activity;
  private final String title;
  private final List<Grant> grants;
  private final long maxTime;
  private final Body body;
  private final Watchdog.Watch watch;
  private final AtomicReference<@Nullable End> end = new AtomicReference<>();
  private final Promise<Boolean> returned = new Promise<>();

  /** Done when the work was asked to stop, or has ended. */
  private final Promise<Boolean> cancelled = new Promise<>();

  private volatile @Nullable Throwable error;

  /** The thread of the work, while that runs. */
  private volatile @Nullable Thread thread;

  private volatile boolean hasInterrupted;

  /** The work that encloses this one on its thread. */
  private @Nullable Execution outer;

  /** The first grant is the one whose token the work sees. */
  Execution(Activity<?> activity, String title, List<Grant> grants, long maxTime, Body body) {
    this.activity = activity;
    this.title = title;
    this.grants = grants;
    this.maxTime = maxTime;
    this.body = body;
    watch = activity.client.watchdog.watch(title, grants);
    for (Grant grant : grants) {
      grant.ending.onDone(() -> leaseEnding.complete(true));
      grant.ended.onDone(() -> leaseEnded.complete(true));
    }
  }

  /** The lease of the election, job or lock. */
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
      clearOwnInterrupt();
    }
  }

  boolean isCurrentThread() {
    return Thread.currentThread().equals(thread);
  }

  /** Null unless the work is stuck. */
  @Nullable String problem() {
    return watch.problem();
  }

  /** What the work has thrown. */
  @Nullable Throwable error() {
    return error;
  }

  /** Supervises the work on this thread, and returns when it has ended. */
  End runOnNewThread() {
    long limitAt = Clock.now() + maxTime;
    Thread worker = Threads.create("tenure-work-" + activity.request.name(), this::work);
    worker.setContextClassLoader(activity.classLoader);
    thread = worker;
    worker.start();
    try {
      supervise(limitAt);
    } finally {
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

  /** Runs the work. Most locks end before their first extend, and need no supervisor. */
  End runOnThisThread() {
    thread = Thread.currentThread();
    Promise<Boolean> needsSupervisor = new Promise<>();
    needsSupervisor.onDone(this::startSupervisor);
    for (Promise<?> event : List.of(grant().firstExtendDue, leaseEnding, activity.stopped)) {
      event.onDone(() -> needsSupervisor.complete(true));
    }
    work();
    return Objects.requireNonNull(end.get());
  }

  private void startSupervisor() {
    if (!returned.isDone()) {
      Threads.POOL.execute(() -> supervise(Clock.NEVER));
    }
  }

  private void supervise(long limitAt) {
    End cause = awaitCause(limitAt);
    if (!end.compareAndSet(null, cause)) {
      return;
    }
    watch.onStop();
    // An interrupt makes a virtual thread abandon its database call, which could then commit after
    // the release. So that thread gets its interrupt only once there is no lease to release.
    Thread worker = thread;
    boolean isPostponed = worker != null && worker.isVirtual() && isHeld();
    if (!isPostponed) {
      interrupt();
    }
    cancelled.complete(true);
    logCancellation(cause);
    if (isPostponed) {
      returned.await(Clock.NEVER, leaseEnded);
      interrupt();
    }
  }

  private End awaitCause(long limitAt) {
    while (!returned.isDone()) {
      long remaining = remaining();
      long now = Clock.now();
      boolean isStopped = activity.stopped.isDone();
      long shutdownAt = activity.finishBy.get();
      long marginAt = now + remaining - activity.request.margin();
      if (leaseEnding.isDone() || remaining == 0) {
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
        returned.await(next, leaseEnding);
      } else {
        returned.await(next, leaseEnding, activity.stopped);
      }
    }
    return End.BY_ITSELF;
  }

  private synchronized void interrupt() {
    Thread worker = thread;
    if (worker != null) {
      hasInterrupted = true;
      worker.interrupt();
    }
  }

  private void clearOwnInterrupt() {
    if (hasInterrupted) {
      Thread.interrupted();
    }
  }

  /** The thread goes on to other code, which no interrupt of ours may reach. */
  private synchronized void leaveThread() {
    thread = null;
    clearOwnInterrupt();
  }

  /** This work may have consumed the only interrupt of an enclosing one. */
  private void restoreOuterInterrupt() {
    for (Execution one = outer; one != null; one = one.outer) {
      if (one.hasInterrupted && end.get() != End.BY_ITSELF) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void logCancellation(End cause) {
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

  private void work() {
    outer = CURRENT.get();
    CURRENT.set(this);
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
      leaveThread();
      CURRENT.set(outer);
      restoreOuterInterrupt();
      watch.end();
      cancelled.complete(true);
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
