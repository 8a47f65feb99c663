package tenure.internal.session;

import java.io.IOException;
import java.util.Map;
import java.util.StringJoiner;
import org.jspecify.annotations.Nullable;
import tenure.internal.config.Endpoint;
import tenure.internal.loop.Failure;
import tenure.internal.net.UpgradeRefusedException;

/** Why each endpoint has failed in one round. Pure. */
record Outage(Map<Endpoint, IOException> causes) {
  /** The endpoint belongs to another cluster than the client. */
  static final class ForeignClusterException extends IOException {
    private static final long serialVersionUID = 1;

    ForeignClusterException(String ours, String theirs) {
      super("it belongs to cluster " + theirs + ", and this client to cluster " + ours);
    }
  }

  static boolean isRejection(IOException cause) {
    return cause instanceof ForeignClusterException || hasStatus(cause, 401);
  }

  /** Whether a member may serve soon, as when it has fetched the signing key of a JWT. */
  boolean isTemporary() {
    return causes.values().stream().anyMatch(cause -> hasStatus(cause, 503));
  }

  /** The failure of waiting calls, if no endpoint is worth waiting for. */
  @Nullable Failure rejection() {
    if (causes.isEmpty() || !causes.values().stream().allMatch(Outage::isRejection)) {
      return null;
    }
    String message = "no endpoint accepts this client: " + list();
    if (causes.values().stream().allMatch(ForeignClusterException.class::isInstance)) {
      return new Failure(
          Failure.Kind.OTHER_CLUSTER, message + "; restart the program, or correct the endpoints");
    }
    return Failure.refused("unauthenticated", message + "; give a valid token or certificate");
  }

  /** Like {@link #rejection}, but also if the other endpoints do not respond. For health only. */
  @Nullable Failure anyRejection() {
    Failure complete = rejection();
    if (complete != null || causes.values().stream().noneMatch(Outage::isRejection)) {
      return complete;
    }
    String remedy = "; correct the endpoints or the token. After a restore, restart the program";
    return new Failure(
        Failure.Kind.UNAVAILABLE, "no endpoint accepts this client: " + list() + remedy);
  }

  String describe() {
    return "no endpoint could be reached: " + list();
  }

  private String list() {
    StringJoiner list = new StringJoiner(", ");
    for (Map.Entry<Endpoint, IOException> entry : causes.entrySet()) {
      list.add(entry.getKey() + " (" + entry.getValue().getMessage() + ")");
    }
    return list.toString();
  }

  private static boolean hasStatus(IOException cause, int status) {
    return cause instanceof UpgradeRefusedException refusal && refusal.status() == status;
  }
}
