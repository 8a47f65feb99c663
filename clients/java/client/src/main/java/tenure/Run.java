package tenure;

import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import org.jspecify.annotations.Nullable;
import tenure.internal.work.TermState;
import tenure.internal.work.TestTerm;

/** One run of a job. */
public final class Run extends Term {
  private final String key;
  private final @Nullable Instant scheduledAt;

  Run(TermState state, String key, @Nullable Instant scheduledAt) {
    super(state);
    this.key = key;
    this.scheduledAt = scheduledAt;
  }

  /**
   * Returns a run for a unit test, which needs no cluster.
   *
   * @param scheduledAt null for the run of {@code onceFor}
   * @param loss the run is held until this completes. It is then cancelled, without an interrupt
   */
  public static Run forTest(
      String name, long token, String key, @Nullable Instant scheduledAt, CompletionStage<?> loss) {
    return new Run(TestTerm.until(name, token, loss), key, scheduledAt);
  }

  /** Returns the occurrence's key, such as {@code 2026-12-26T03:00}. A repeat has the same key. */
  public String key() {
    return key;
  }

  /** Returns the occurrence's time, if the job has a schedule. */
  public Optional<Instant> scheduledAt() {
    return Optional.ofNullable(scheduledAt);
  }
}
