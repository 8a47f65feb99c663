package tenure;

import java.time.Instant;
import java.util.concurrent.CompletionStage;
import tenure.internal.work.TermState;
import tenure.internal.work.TestTerm;

/** One run of a job. */
public sealed class Run extends Term permits ScheduledRun {
  private final String key;

  Run(TermState state, String key) {
    super(state);
    this.key = key;
  }

  /**
   * Returns a run of {@code onceFor} for a unit test, which needs no cluster.
   *
   * @param loss the run is held until this completes. It is then cancelled, without an interrupt
   */
  public static Run forTest(String name, long token, String key, CompletionStage<?> loss) {
    return new Run(TestTerm.until(name, token, loss), key);
  }

  /** Like {@link #forTest(String, long, String, CompletionStage)}, for a job with a schedule. */
  public static ScheduledRun forTest(
      String name, long token, String key, Instant scheduledAt, CompletionStage<?> loss) {
    return new ScheduledRun(TestTerm.until(name, token, loss), key, scheduledAt);
  }

  /** Returns the occurrence's key, such as {@code 2026-12-26T03:00}. A repeat has the same key. */
  public String key() {
    return key;
  }
}
