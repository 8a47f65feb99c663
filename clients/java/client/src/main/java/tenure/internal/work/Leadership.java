package tenure.internal.work;

import java.util.List;
import tenure.internal.lease.Grant;
import tenure.internal.lease.Request;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Log;
import tenure.internal.loop.Promise;
import tenure.internal.session.Backoff;

/** Campaigns, and runs the work in each term. It releases only after the work has ended. */
public final class Leadership extends Activity<Boolean> {
  /** Work that fails at once must not flood the cluster. */
  private static final long RESTART_MS_MIN = 250;

  /** An operator can end a cooldown early. */
  private static final long COOLDOWN_POLL_MS = 5_000;

  private final long restartAfter;
  private final Execution.Body body;

  /** {@code restartAfter} is the pause after a failure of the work. */
  public Leadership(Client client, Request request, long restartAfter, Execution.Body body) {
    super(client, request, 0);
    this.restartAfter = restartAfter;
    this.body = body;
  }

  @Override
  void begin() {
    spawn(this::campaign);
  }

  private void campaign() {
    int failures = 0;
    while (!stopped.isDone() && !done.isDone()) {
      try {
        // A waiter gets no response, so only a claim can show that a refusal has ended.
        Promise<Grant> asked =
            refusal() == null
                ? client.leases.acquire(request, Clock.NEVER)
                : client.leases.claim(request, Clock.NEVER);
        Grant grant = asked.join(stopped);
        onAccepted();
        serve(grant);
        failures = 0;
      } catch (Failure failure) {
        failures++;
        recover(failure, failures);
      }
    }
    done.complete(true);
  }

  private void recover(Failure failure, int failures) {
    if (stopped.isDone()) {
      return;
    }
    if (failure.isPermanent()) {
      onPermanent(failure);
      stopped.await(Clock.now() + Backoff.pause(failures, Backoff.MAX_MS), done);
    } else if (failure.hasCode("cooldown")) {
      onAccepted();
      pause(Math.min(COOLDOWN_POLL_MS, failure.problem().number("remaining_ms", 0)));
    } else if (failure.isHeld() && refusal() != null) {
      onAccepted();
    } else {
      if (failures == 1) {
        Log.warn(this + " must campaign again: " + failure.getMessage());
      }
      pause(Backoff.pause(failures, Backoff.MAX_MS));
    }
  }

  private void serve(Grant grant) {
    if (stopped.isDone()) {
      grant.release(0).await(session.deadline());
      return;
    }
    Execution execution = new Execution(this, toString(), List.of(grant), Clock.NEVER, body);
    Throwable error;
    try {
      if (execute(execution, Execution::runOnNewThread) != Execution.End.BY_ITSELF) {
        return;
      }
      error = execution.error();
      if (error != null) {
        reportFailure(grant, error);
      }
    } finally {
      grant.release(0).await(session.deadline());
    }
    if (error == null) {
      done.complete(true);
    } else {
      pause(restartAfter);
    }
  }

  /** The cluster shows the last value of a term as the error of an unstable election. */
  private void reportFailure(Grant grant, Throwable error) {
    Log.error(this + " has failed, and campaigns again: " + Reasons.withRootCause(error), error);
    if (request.value() != null) {
      return;
    }
    try {
      grant.setValue("failing: " + Reasons.ofError(error, false));
    } catch (Failure | InterruptedException _) {
      // The cluster counts the term without its error too.
    }
  }

  private void pause(long duration) {
    stopped.await(Clock.now() + Math.max(RESTART_MS_MIN, duration));
  }
}
