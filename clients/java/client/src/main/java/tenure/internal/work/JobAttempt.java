package tenure.internal.work;

import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Promise;
import tenure.internal.session.Call;
import tenure.internal.session.Session;
import tenure.internal.session.Verb;

/**
 * One attempt of an occurrence whose leases are held. The runner releases them afterwards.
 *
 * <p>After a success, the marker gets its cooldown before the report, so that a crash in between
 * cannot repeat the job. After a failure, the report comes first, so that the next waiter counts
 * it.
 */
final class JobAttempt {
  private final JobRunner<?> runner;
  private final Session session;
  private final Job job;
  private final Occurrence occurrence;
  private final Grant lease;
  private final Grant marker;
  private final Reports reports;
  private final String title;

  JobAttempt(JobRunner<?> runner, Occurrence occurrence, Grant lease, Grant marker) {
    this.runner = runner;
    this.occurrence = occurrence;
    this.lease = lease;
    this.marker = marker;
    session = runner.session;
    job = runner.job;
    reports = new Reports(session, job, occurrence, lease);
    title = runner.title(occurrence);
  }

  /** Returns true after a success, and false if the work has not started. */
  boolean run() throws Failure {
    if (!canStart()) {
      return false;
    }
    reports.start();
    if (!canStart()) {
      reportNoStart();
      return false;
    }
    if (job.isAtMostOnce()) {
      markEarly();
    }
    List<Grant> grants = job.isAtMostOnce() ? List.of(lease) : List.of(lease, marker);
    long maxTime = Objects.requireNonNullElse(job.maxTime(), Clock.NEVER);
    Execution execution =
        new Execution(runner, title, grants, maxTime, job.body().apply(occurrence));
    Execution.End end = runner.execute(execution, Execution::runOnNewThread);

    switch (end) {
      case BY_ITSELF -> finish(execution.error());
      case SHUTDOWN -> throw cancelled("terminated", "shutdown");
      case REVOKE -> throw cancelled("terminated", "revoked");
      case LOSS, MARGIN -> throw cancelled("terminated", "lease lost");
      case TIME_LIMIT -> throw cancelled("timed_out", Reasons.timeLimit(maxTime));
    }
    return true;
  }

  private boolean canStart() {
    return !runner.stopped.isDone() && isIntact(lease) && isIntact(marker);
  }

  private static boolean isIntact(Grant grant) {
    return !grant.ending.isDone() && grant.remaining() > grant.request.margin();
  }

  private void reportNoStart() {
    String loss = lease.isRevoked() || marker.isRevoked() ? "revoked" : "lease lost";
    reports.end("terminated", runner.stopped.isDone() ? "shutdown" : loss);
  }

  private Failure cancelled(String outcome, String reason) {
    reports.end(outcome, reason);
    return new Failure(Failure.Kind.CANCELLED, title + " was cancelled: " + reason);
  }

  private void finish(@Nullable Throwable error) throws Failure {
    if (error != null) {
      reports.end("failed", Reasons.ofError(error, job.reportsMessages()));
      throw new Failure(error);
    }
    // If the lease expires while the mark waits through an outage, that is no loss.
    lease.retire();
    try {
      awaitMark(marker.release(occurrence.remember()), new Promise<>());
    } catch (Failure failure) {
      throw failure.explain(title + " has run, but may run again: its success is not recorded");
    } finally {
      reports.end("succeeded", null);
    }
  }

  private void markEarly() throws Failure {
    String name = marker.request.name();
    try {
      awaitMark(marker.release(occurrence.remember()), lease.ended);
      // The response proves no cooldown: a retry also succeeds after an operator's plain release,
      // and a revoke may have named an heir.
      Call read = new Call(session, Verb.GET, session.body(name), Clock.NEVER);
      JsonObject state = awaitMark(read.submit(), lease.ended);
      JsonObject end = state.optionalObject("last_end");
      if (!state.has("cooldown") || (end != null && end.unsigned("token") != marker.token)) {
        throw new Failure(Failure.Kind.UNKNOWN, "the marker does not have this call's cooldown");
      }
      if (lease.remaining() == 0) {
        throw new Failure(Failure.Kind.UNKNOWN, lease + " is lost");
      }
    } catch (Failure failure) {
      reportNoStart();
      throw failure.explain(
          title
              + " has not started, but may count as done; `tenure revoke "
              + name
              + " --now` lets it run again");
    }
  }

  /** Waits through an outage. Even after a stop, the step gets one request timeout. */
  private <T> T awaitMark(Promise<T> step, Promise<?> abort) throws Failure {
    step.await(Clock.NEVER, abort, runner.stopped);
    if (!step.await(session.deadline(), abort)) {
      step.abandon();
      throw new Failure(Failure.Kind.UNKNOWN, session.describeDelay());
    }
    return step.join();
  }
}
