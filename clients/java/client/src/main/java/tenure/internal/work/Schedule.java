package tenure.internal.work;

import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Log;
import tenure.internal.loop.Loop;
import tenure.internal.session.Backoff;
import tenure.internal.session.Call;
import tenure.internal.session.Verb;

/**
 * Asks the cluster what is due, and runs it. The cluster decides about times, retries and pauses.
 *
 * <p>Each step runs in the pool. Between steps, a schedule has only a timer, and no thread.
 */
public final class Schedule extends JobRunner<Boolean> {
  /** How long a run holds its leases while {@code may_start} gets no response. */
  private static final long VERDICT_MS = 10_000;

  /** When a job runs. */
  public record Times(
      String cron, String zone, @Nullable Long catchUp, @Nullable Long retryAfter) {}

  private final Times times;
  private final long startedMs = System.currentTimeMillis();

  /** Belongs to the loop. The fields below belong to the one step that runs. */
  private final Loop.Timer timer;

  private boolean hasWarnedOfRegistration;

  /** The cluster's note in its last plan, which the next request repeats. */
  private @Nullable Long afterMs;

  private int failures;

  /** Creates a schedule that has not started. */
  public Schedule(Client client, Job job, Times times, long finishWithin) {
    super(client, job, finishWithin);
    this.times = times;
    timer = session.loop.timer();
  }

  @Override
  void begin() {
    stopped.onDone(() -> session.loop.post(timer::fire));
    queueStep();
  }

  private void queueStep() {
    if (stopped.isDone()) {
      done.complete(true);
    } else {
      client.turns.add(endTurn -> spawn(() -> step(endTurn)));
    }
  }

  private void step(Runnable endTurn) {
    long pause = stopped.isDone() ? 0 : poll();
    endTurn.run();
    if (stopped.isDone()) {
      done.complete(true);
    } else if (!done.isDone()) {
      session.post(done, () -> timer.after(stopped.isDone() ? 0 : pause, this::queueStep));
    }
  }

  /** Returns the pause before the next step. */
  private long poll() {
    try {
      client.checkUsable();
      JsonObject plan = nextPlan();
      boolean isDue = plan.has("due");
      if (isDue) {
        runDue(Occurrence.dueIn(plan));
      }
      failures = 0;
      onAccepted();
      return isDue ? 0 : plan.number("wait_ms");
    } catch (Failure failure) {
      if (failure.isPermanent() && !stopped.isDone() && !client.isClosing()) {
        onPermanent(failure);
      }
      failures++;
      return Backoff.pause(failures, session.requestTimeout);
    }
  }

  private void runDue(Occurrence occurrence) throws Failure {
    try {
      run(occurrence);
    } catch (Failure failure) {
      Throwable error = failure.getCause();
      // A cooldown that was refused after the run concerns only that run.
      if (failure.isPermanent()
          && !"cooldown_ms".equals(failure.problem().optionalString("field"))) {
        throw failure;
      } else if (error != null) {
        Log.error(title(occurrence) + " failed: " + Reasons.withRootCause(error), error);
      } else if (failure.kind() != Failure.Kind.CANCELLED) {
        Log.warn(title(occurrence) + " is not complete: " + failure.getMessage());
      }
    }
  }

  private JsonObject nextPlan() throws Failure {
    JsonObject plan =
        new Call(session, Verb.PLAN, question(), session.deadline())
            .waiting()
            .submit()
            .join(stopped);
    for (String warning : plan.strings("warnings")) {
      Log.warn(warning);
    }
    afterMs = plan.number("after_ms");
    if (plan.flag("register")) {
      register();
    }
    return plan;
  }

  private void register() {
    try {
      new Call(session, Verb.REGISTER_JOB, identity(), session.deadline()).submit().join(stopped);
    } catch (Failure failure) {
      if (!stopped.isDone() && !hasWarnedOfRegistration) {
        hasWarnedOfRegistration = true;
        Log.warn("could not register " + this + ", which still runs: " + failure.getMessage());
      }
    }
  }

  @Override
  boolean mayStart(Occurrence occurrence) throws Failure {
    onAccepted();
    JsonObject body = question().put("key", occurrence.key());
    Call call = new Call(session, Verb.MAY_START, body, Clock.now() + VERDICT_MS);
    return "start".equals(call.submit().join(stopped).optionalString("verdict"));
  }

  private JsonObject identity() {
    return session
        .body(request.name())
        .put("cron", times.cron())
        .put("zone", times.zone())
        .put("now_ms", System.currentTimeMillis());
  }

  private JsonObject question() {
    return identity()
        .put("repeat", true)
        .put("started_ms", startedMs)
        .put("catch_up_ms", times.catchUp())
        .put("after_ms", afterMs)
        .put("attempts", job.attempts())
        .put("retry_after_ms", times.retryAfter());
  }
}
