package tenure.internal.session;

import org.jspecify.annotations.Nullable;
import tenure.internal.config.Access;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;

/** Remembers why the cluster gives this client no lease, until the next success. */
public final class Rejections {
  /** One wrong name must not make a working service unready for ever, for lack of requests. */
  private static final long STRAY_NAME_MS = 60_000;

  private record RefusedName(Failure failure, long until) {}

  private volatile @Nullable Failure ofClient;
  private volatile @Nullable RefusedName ofName;

  /** The credentials of the latest link. */
  private @Nullable Access access;

  /** Whether the cluster has ever accepted a name. */
  private boolean hasSucceeded;

  /** The last rejection of the client, or else of a name. Thread-safe. */
  public @Nullable Failure last() {
    Failure failure = ofClient;
    RefusedName name = ofName;
    if (failure != null || name == null) {
      return failure;
    }
    return Clock.now() < name.until() ? name.failure() : null;
  }

  void clientRejected(Failure failure) {
    ofClient = failure;
  }

  void clientAccepted(Access accepted) {
    ofClient = null;
    if (access != null && !access.sameCredentials(accepted)) {
      ofName = null;
    }
    access = accepted;
  }

  /** The cluster has refused the name of a lease. */
  public void nameRefused(Failure failure) {
    ofName = new RefusedName(failure, hasSucceeded ? Clock.now() + STRAY_NAME_MS : Clock.NEVER);
  }

  /** The cluster has granted a lease, or has said that it is held. */
  public void nameAccepted() {
    hasSucceeded = true;
    ofName = null;
  }
}
