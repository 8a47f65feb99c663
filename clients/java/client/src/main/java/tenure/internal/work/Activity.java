package tenure.internal.work;

import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import tenure.internal.lease.Request;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Log;
import tenure.internal.loop.Promise;
import tenure.internal.loop.Threads;
import tenure.internal.session.Session;

/** A leader, a schedule, a job or a lock with work, until it has released its leases. */
public abstract class Activity<T> {
  /** The result. */
  public final Promise<T> done = new Promise<>();

  final Client client;
  final Session session;
  final Request request;

  private final long finishWithin;

  /** When the work is cancelled: {@code finishWithin} after the first stop. */
  final AtomicLong finishBy = new AtomicLong(Clock.NEVER);

  final Promise<Boolean> stopped = new Promise<>();

  /** The work needs the program's class loader, which a pooled thread may lack. */
  final @Nullable ClassLoader classLoader = Thread.currentThread().getContextClassLoader();

  private volatile @Nullable Execution running;

  /** Whether the activity asks again after a refusal. Set before its start. */
  private boolean outlastsRefusals;

  /** The refusal of such an activity, until its next success. */
  private volatile @Nullable Failure refusal;

  Activity(Client client, Request request, long finishWithin) {
    this.client = client;
    this.request = request;
    this.finishWithin = finishWithin;
    session = client.session;
  }

  /** Makes a refusal temporary, for a program that cannot start the activity again. */
  public void outlastRefusals() {
    outlastsRefusals = true;
  }

  /** What the cluster has against this activity, if it still asks again. */
  public @Nullable String refusal() {
    Failure failure = refusal;
    return failure == null ? null : this + " is refused: " + failure.getMessage();
  }

  /** Begins the shutdown. */
  public void stop() {
    finishBy.compareAndSet(Clock.NEVER, Clock.now() + finishWithin);
    stopped.complete(true);
  }

  /** Whether work runs, and may continue. */
  public boolean isLeading() {
    Execution execution = running;
    return execution != null && !execution.isCancelled();
  }

  /** Whether work runs, even after its cancellation. */
  public boolean isWorking() {
    return running != null;
  }

  /** Whether the caller is this activity's own work, which must not wait for its end. */
  public boolean isCalledByWork() {
    Execution execution = running;
    return execution != null && execution.isCurrentThread();
  }

  /** Why this activity will not run again, if it has failed. */
  public @Nullable String failure() {
    Failure failure = done.failure();
    return failure == null ? null : this + " has failed: " + failure.getMessage();
  }

  /** Why a restart of the program would help, if it would. */
  public @Nullable String fault() {
    Execution execution = running;
    return execution == null ? failure() : execution.problem();
  }

  @Override
  public String toString() {
    return (request.isCandidate() ? "the leader of \"" : "the job \"") + request.name() + "\"";
  }

  /** Runs on the loop, and must not block. */
  abstract void begin();

  /** Runs the work, and returns when it has ended. */
  Execution.End execute(Execution execution, Function<Execution, Execution.End> run) {
    running = execution;
    try {
      return run.apply(execution);
    } finally {
      running = null;
    }
  }

  /**
   * Runs a step in the pool. An unexpected error ends the activity, so that its health shows it.
   */
  void spawn(Runnable step) {
    runGuarded(() -> Threads.POOL.execute(() -> runGuarded(step)));
  }

  /** Handles a failure that waiting cannot cure, for which no caller may be waiting. */
  void onPermanent(Failure failure) {
    if (!outlastsRefusals || failure.kind() != Failure.Kind.REFUSED) {
      Log.error(this + " has failed, and will not run again: " + failure.getMessage(), failure);
      done.fail(failure);
      return;
    }
    Failure earlier = refusal;
    refusal = failure;
    if (earlier == null || !earlier.code().equals(failure.code())) {
      Log.error(this + " cannot run, and keeps asking: " + failure.getMessage(), failure);
    }
  }

  void onAccepted() {
    refusal = null;
  }

  private void runGuarded(Runnable step) {
    try {
      step.run();
    } catch (RuntimeException | Error e) {
      done.fail(new Failure(Failure.Kind.UNKNOWN, "the client had an unexpected error: " + e));
      Log.error(this + " has failed, and will not run again", e);
    }
  }
}
