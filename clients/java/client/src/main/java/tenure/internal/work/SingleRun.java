package tenure.internal.work;

import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Log;

/** One call of {@code onceFor}. */
public final class SingleRun extends JobRunner<JobRunner.Result> {
  private final Occurrence occurrence;

  /** Creates a run that has not started. */
  public SingleRun(Client client, Job job, Occurrence occurrence) {
    super(client, job, 0);
    this.occurrence = occurrence;
  }

  /** Waits for the result. An interrupt cancels the work, and still waits for its end. */
  public Result await() throws Failure, InterruptedException {
    try {
      return done.get();
    } catch (InterruptedException interrupt) {
      stop();
      done.await(Clock.NEVER);
      Failure failure = done.failure();
      if (failure != null && failure.kind() == Failure.Kind.CANCELLED) {
        throw interrupt;
      }
      // The work had ended already, so the caller must learn its result.
      Thread.currentThread().interrupt();
      return done.join();
    }
  }

  @Override
  void begin() {
    spawn(this::runOnce);
  }

  private void runOnce() {
    try {
      done.complete(run(occurrence));
    } catch (Failure failure) {
      // The caller gets a checked exception, and may not expect a bug in it.
      if (failure.getCause() instanceof Error bug) {
        Log.error(title(occurrence) + " failed: " + Reasons.withRootCause(bug), bug);
      }
      boolean isClosed = failure.kind() == Failure.Kind.CANCELLED && client.isClosing();
      done.fail(isClosed ? Failure.closed().explain(failure.getMessage()) : failure);
    }
  }
}
