package tenure.internal.work;

import java.util.concurrent.CompletionStage;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Promise;

/** The term of a unit test, which has no lease. */
public record TestTerm(String name, long token, Promise<Boolean> leaseEnded) implements TermState {
  /** A term that ends when {@code loss} completes. */
  public static TestTerm until(String name, long token, CompletionStage<?> loss) {
    Promise<Boolean> ended = new Promise<>();
    var _ = loss.whenComplete((result, error) -> ended.complete(true));
    return new TestTerm(name, token, ended);
  }

  @Override
  public boolean isHeld() {
    return !leaseEnded.isDone();
  }

  @Override
  public boolean isCancelled() {
    return leaseEnded.isDone();
  }

  @Override
  public void awaitCancellation() {
    leaseEnded.await(Clock.NEVER);
  }
}
