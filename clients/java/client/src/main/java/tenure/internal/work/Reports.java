package tenure.internal.work;

import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Log;
import tenure.internal.session.Call;
import tenure.internal.session.Session;
import tenure.internal.session.Verb;

/** The reports of one attempt, for {@code tenure jobs}. They never change its result. */
final class Reports {
  private final Session session;
  private final Job job;
  private final JsonObject fields;
  private final long startedAt = Clock.now();

  Reports(Session session, Job job, Occurrence occurrence, Grant grant) {
    this.session = session;
    this.job = job;
    fields =
        grant
            .body()
            .put("name", job.request().name())
            .put("occurrence", occurrence.key())
            .put("started_at_ms", System.currentTimeMillis());
    JsonObject plan = occurrence.plan();
    if (plan != null) {
      fields.put("cron", plan.string("cron")).put("zone", plan.string("zone"));
    }
  }

  void start() {
    send(fields, null);
  }

  void end(String outcome, @Nullable String reason) {
    send(fields.copy().put("outcome", outcome).put("ran_ms", Clock.now() - startedAt), reason);
  }

  private void send(JsonObject report, @Nullable String reason) {
    JsonObject attempt =
        new JsonObject()
            .put("report", report)
            .put("reason", reason)
            .put("max_time_ms", job.maxTime())
            .put("attempts", job.attempts());
    try {
      new Call(session, Verb.REPORT_ATTEMPT, attempt, session.deadline()).submit().join();
    } catch (Failure failure) {
      Log.warn(
          "a report of the job \""
              + job.request().name()
              + "\" failed, so `tenure jobs` may lack this attempt: "
              + failure.getMessage());
    }
  }
}
