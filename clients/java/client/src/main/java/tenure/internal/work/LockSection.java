package tenure.internal.work;

import java.util.List;
import org.jspecify.annotations.Nullable;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;

/** One call of {@code withLock}, from its grant to its release. The caller's thread runs it. */
public final class LockSection extends Activity<Boolean> {
  /**
   * How the section has ended.
   *
   * @param stop what has cut the work short, or has left it unprotected
   * @param error what the work has thrown
   */
  public record Result(@Nullable Failure stop, @Nullable Throwable error) {}

  private final Grant grant;

  /** Creates a section that has not started. */
  public LockSection(Client client, Grant grant) {
    super(client, grant.request, 0);
    this.grant = grant;
  }

  /** Runs the work, and then releases the lock. */
  public Result run(Execution.Body body) {
    Execution execution = new Execution(this, toString(), List.of(grant), Clock.NEVER, body);
    Execution.End end;
    boolean wasProtected;
    try {
      client.start(this);
      end = execute(execution, Execution::runOnThisThread);
    } finally {
      wasProtected = grant.releaseAfterWork();
      done.complete(true);
    }
    Throwable error = execution.error();
    Failure stop =
        switch (end) {
          case BY_ITSELF -> wasProtected || error != null ? null : cancelled("lease lost");
          case SHUTDOWN -> Failure.closed().explain(this + " was cancelled");
          case REVOKE -> cancelled("revoked");
          case LOSS, MARGIN, TIME_LIMIT -> cancelled("lease lost");
        };
    return new Result(stop, error);
  }

  @Override
  public String toString() {
    return "the work under the lock \"" + request.name() + "\"";
  }

  @Override
  void begin() {}

  private Failure cancelled(String reason) {
    return new Failure(Failure.Kind.CANCELLED, this + " is no success: " + reason);
  }
}
