package tenure;

import java.time.Instant;
import tenure.internal.work.TermState;

/** One run of a job that has a schedule. */
public final class ScheduledRun extends Run {
  private final Instant scheduledAt;

  ScheduledRun(TermState state, String key, Instant scheduledAt) {
    super(state, key);
    this.scheduledAt = scheduledAt;
  }

  /** Returns the occurrence's time. A repeat or a late run has the same time. */
  public Instant scheduledAt() {
    return scheduledAt;
  }
}
