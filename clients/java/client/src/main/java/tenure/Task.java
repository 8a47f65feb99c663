package tenure;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import tenure.internal.loop.Clock;
import tenure.internal.session.Session;
import tenure.internal.work.Activity;

/**
 * A leader or a schedule that runs in the background. Thread-safe.
 *
 * <p>Its threads are daemons, so a program that does nothing else must call {@link #await}.
 */
public final class Task implements AutoCloseable {
  private final Session session;
  private final Activity<?> activity;

  Task(Session session, Activity<?> activity) {
    this.session = session;
    this.activity = activity;
  }

  /** Begins the shutdown, without waiting. The lease is extended until the work has ended. */
  public void stop() {
    activity.stop();
  }

  /**
   * Returns a new future that completes when the task has ended, with its exception if it failed.
   */
  public CompletableFuture<Void> done() {
    return Outcomes.future(activity.done);
  }

  /**
   * Waits until the task has ended. An interrupt ends only this wait.
   *
   * @throws ExecutionException never, because a failure of the work does not end the task
   * @throws TenureException if the cluster has refused the task for good
   */
  public void await() throws InterruptedException, ExecutionException {
    Outcomes.get(activity.done);
  }

  /** Returns the task's health, without sending a request. */
  public Health health() {
    String fault = activity.fault();
    boolean isLeading = activity.isLeading();
    String reason = fault == null ? activity + " " + describe(isLeading) : fault;
    return new Health(fault == null, isLeading, session.isConnected(), reason);
  }

  /** Only for the starter. It can change in any release. */
  public Activity<?> internals() {
    return activity;
  }

  /** Stops the task, and waits until its work has ended, however long that takes. */
  @Override
  public void close() {
    stop();
    if (!activity.isCalledByWork()) {
      activity.done.await(Clock.NEVER);
    }
  }

  private String describe(boolean isLeading) {
    if (isLeading) {
      return "runs here";
    }
    if (activity.isWorking()) {
      return "is stopping";
    }
    if (activity.done.isDone()) {
      return "has ended";
    }
    return session.isConnected() ? "waits for its turn" : "waits: " + session.describeDelay();
  }
}
