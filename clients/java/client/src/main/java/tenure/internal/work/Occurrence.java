package tenure.internal.work;

import java.time.Instant;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.loop.Clock;

/**
 * One occurrence of a job.
 *
 * @param remember how long it counts as done after a success
 * @param waitUntil the end of the wait for its leases
 * @param plan the cluster's plan in which it is due, if the job has a schedule
 */
public record Occurrence(String key, long remember, long waitUntil, @Nullable JsonObject plan) {
  static Occurrence dueIn(JsonObject plan) {
    long waitUntil = Clock.now() + Math.min(Clock.NEVER, plan.number("timeout_ms"));
    return new Occurrence(
        plan.object("due").string("key"), plan.number("remember_ms"), waitUntil, plan);
  }

  /** Its time. Only for a job with a schedule. */
  public Instant scheduledAt() {
    JsonObject due = Objects.requireNonNull(plan).object("due");
    return Instant.ofEpochMilli(due.number("scheduled_at_ms"));
  }
}
