package tenure.internal.work;

import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.lease.Grant;
import tenure.internal.lease.Request;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Promise;
import tenure.internal.session.Call;
import tenure.internal.session.Verb;

/**
 * Takes the two leases of an occurrence, and then makes a {@link JobAttempt}.
 *
 * <p>The marker admits one caller of an occurrence at a time, and its cooldown says that the
 * occurrence is done. The job's own lease keeps different occurrences from overlapping.
 */
public abstract class JobRunner<T> extends Activity<T> {
  private static final long COOLDOWN_POLL_MS = 500;

  /** Whether this call has run the occurrence, and the holder that has, if that is known. */
  public record Result(boolean hasRun, String holder) {}

  private static final Result SKIPPED = new Result(false, "");

  final Job job;

  JobRunner(Client client, Job job, long finishWithin) {
    super(client, job.request(), finishWithin);
    this.job = job;
  }

  /** Whether to start the occurrence, now that both leases are held. */
  boolean mayStart(Occurrence occurrence) throws Failure {
    return true;
  }

  String title(Occurrence occurrence) {
    return this + " for " + occurrence.key();
  }

  Result run(Occurrence occurrence) throws Failure {
    do {
      Result result = tryToRun(occurrence);
      if (result != null) {
        return result;
      }
    } while (Clock.now() < occurrence.waitUntil());
    checkNotStopped();
    throw new Failure(
        Failure.Kind.UNAVAILABLE,
        title(occurrence) + " lost a lease before its start, and its timeout has passed");
  }

  /** Null if a lost lease or a stop has prevented the start. */
  private @Nullable Result tryToRun(Occurrence occurrence) throws Failure {
    Grant marker;
    try {
      marker = hold(request.marker(occurrence.key()), occurrence, stopped);
    } catch (Failure failure) {
      if (isDone(failure)) {
        return new Result(false, failure.problem().object("end").string("holder"));
      }
      if (occurrence.plan() != null && failure.hasCode("still_held")) {
        return SKIPPED; // Another replica is still running it.
      }
      throw failure;
    }
    Grant lease = null;
    try {
      lease = holdJobLease(occurrence, marker);
      if (lease == null) {
        return null;
      }
      if (!mayStart(occurrence)) {
        return SKIPPED;
      }
      boolean hasRun = new JobAttempt(this, occurrence, lease, marker).run();
      return hasRun ? new Result(true, lease.holder) : null;
    } finally {
      long deadline = session.deadline();
      Promise<Boolean> markerReleased = marker.release(0);
      if (lease != null) {
        lease.release(0).await(deadline);
      }
      markerReleased.await(deadline);
    }
  }

  /** Null if the marker is lost meanwhile, or after a stop. */
  private @Nullable Grant holdJobLease(Occurrence occurrence, Grant marker) throws Failure {
    try {
      checkCooldownLimit(occurrence, marker);
      return hold(request, occurrence, stopped, marker.ending);
    } catch (Failure failure) {
      if (failure.kind() == Failure.Kind.CANCELLED) {
        return null;
      }
      if (isDone(failure)) {
        throw failure.explain(
            title(occurrence)
                + " has not started, and is not done: the job's own lease is in a cooldown");
      }
      if (failure.hasCode("still_held")) {
        new Reports(session, job, occurrence, marker).end("wait_timed_out", null);
      }
      throw failure;
    }
  }

  private void checkCooldownLimit(Occurrence occurrence, Grant marker) throws Failure {
    long deadline = Math.max(occurrence.waitUntil(), session.deadline());
    Call read = new Call(session, Verb.GET, session.body(request.name()), deadline).waiting();
    JsonObject lease = read.submit().join(stopped, marker.ending);
    long limit = lease.number("release_cooldown_ms_max", Long.MAX_VALUE);
    if (occurrence.remember() > limit) {
      throw Failure.refused(
          "bad_ttl",
          "remember is "
              + occurrence.remember()
              + " ms, but the namespace allows cooldowns of "
              + limit
              + " ms. The job has not started; shorten remember, or raise the namespace's --release-cooldown-max");
    }
  }

  /** Waits for a lease, also through a cooldown that follows an expiry or a restore. */
  private Grant hold(Request lease, Occurrence occurrence, Promise<?>... aborts) throws Failure {
    while (true) {
      checkNotStopped();
      try {
        return client.leases.acquire(lease, occurrence.waitUntil()).join(aborts);
      } catch (Failure failure) {
        if (!failure.hasCode("cooldown")
            || isDone(failure)
            || Clock.now() >= occurrence.waitUntil()) {
          throw failure;
        }
      }
      stopped.await(Math.min(occurrence.waitUntil(), Clock.now() + COOLDOWN_POLL_MS));
    }
  }

  private void checkNotStopped() throws Failure {
    if (stopped.isDone()) {
      throw new Failure(Failure.Kind.CANCELLED, this + " was stopped before its start");
    }
  }

  private static boolean isDone(Failure failure) {
    return failure.hasCode("cooldown") && failure.hasEnd("released");
  }
}
