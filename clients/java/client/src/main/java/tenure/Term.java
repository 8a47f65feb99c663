package tenure;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import tenure.internal.work.TermState;
import tenure.internal.work.TestTerm;

/** The lease under which the work of a leader, a job or a lock runs. Thread-safe. */
public sealed class Term permits Run {
  private final TermState state;

  Term(TermState state) {
    this.state = state;
  }

  /**
   * Returns a term for a unit test, which needs no cluster.
   *
   * @param loss the term is held until this completes. It is then cancelled, without an interrupt
   */
  public static Term forTest(String name, long token, CompletionStage<?> loss) {
    return new Term(TestTerm.until(name, token, loss));
  }

  /** Returns the name of the election, job or lock. */
  public String name() {
    return state.name();
  }

  /** Returns the {@linkplain Lease#token fencing token}. */
  public long token() {
    return state.token();
  }

  /** Returns whether the work still holds its leases. It can hold them after a cancellation. */
  public boolean isHeld() {
    return state.isHeld();
  }

  /** Returns whether the work must stop. Unlike the interrupt flag, this stays true. */
  public boolean isCancelled() {
    return state.isCancelled();
  }

  /** Waits until the work must stop. On the work's thread, it clears the interrupt flag. */
  public void awaitCancellation() {
    state.awaitCancellation();
  }

  /** Returns a new future that completes when a lease of the work is lost or released. */
  public CompletableFuture<Void> ended() {
    return Outcomes.future(state.leaseEnded());
  }
}
