package tenure.internal.lease;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Loop;
import tenure.internal.session.Call;
import tenure.internal.session.Session;
import tenure.internal.session.Verb;

/**
 * Ends the claims that have an outage timeout. Belongs to the loop.
 *
 * <p>A waiter hears nothing while its lease is held, and a member without a quorum still answers
 * pings. So one read at a time tests the cluster for all waiters. That read outlasts the claims, so
 * that later ones fail at once until the cluster responds.
 */
final class OutageWatch {
  private static final long CHECK_MS = 250;

  /** The least time between two reads. */
  private static final long READ_PAUSE_MS = 1_000;

  private final Session session;
  private final Set<Claim> claims = new HashSet<>();
  private final Loop.Timer timer;

  /** The unanswered read, and the time of the latest one. */
  private @Nullable Call read;

  private long readAt = -Clock.NEVER;

  OutageWatch(Session session) {
    this.session = session;
    timer = session.loop.timer();
  }

  /** For how long the cluster is known to be unreachable. */
  long outage() {
    return read == null ? 0 : Clock.now() - readAt;
  }

  void add(Claim claim) {
    claims.add(claim);
    if (!timer.isSet()) {
      timer.after(CHECK_MS, this::check);
    }
  }

  void remove(Claim claim) {
    claims.remove(claim);
  }

  /** Forgets the outage, so that its read does not delay a close. */
  void reset() {
    if (read != null) {
      read.cancel();
      read = null;
    }
  }

  private void check() {
    for (Claim claim : List.copyOf(claims)) {
      claim.checkOutage(outage());
    }
    if (claims.isEmpty()) {
      return;
    }
    timer.after(CHECK_MS, this::check);
    if (read == null && Clock.now() >= readAt + READ_PAUSE_MS) {
      String name = claims.iterator().next().request.name();
      readAt = Clock.now();
      read = new Call(session, Verb.GET, session.body(name), Clock.NEVER).waiting();
      read.start(response -> read = null, refusal -> read = null);
    }
  }
}
