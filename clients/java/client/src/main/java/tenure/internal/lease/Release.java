package tenure.internal.lease;

import tenure.internal.json.JsonObject;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Promise;
import tenure.internal.session.Call;
import tenure.internal.session.Session;
import tenure.internal.session.Verb;

/**
 * Ends a grant in which the client no longer believes. It repeats the release until it is answered,
 * because the lease clock stands still in an outage, and the grant can outlast any timeout.
 */
record Release(Session session, JsonObject grant, long ttl, Promise<Boolean> result) {
  void plain() {
    call(Verb.RELEASE, grant, Clock.NEVER).start(response -> result.complete(true), result::fail);
  }

  /** With {@code mayKeep}, the grant itself stands in for a cooldown that the cluster refuses. */
  void withCooldown(long cooldown, boolean mayKeep) {
    long end = Clock.now() + cooldown;
    JsonObject body = grant.copy().put("cooldown_ms", cooldown);
    Call release = call(Verb.RELEASE, body, Math.max(end, session.deadline()));
    release.start(response -> result.complete(true), failure -> onFailure(failure, mayKeep, end));
  }

  private void onFailure(Failure failure, boolean mayKeep, long end) {
    boolean isCooldownRefused = failure.hasCode("bad_ttl", "bad_request", "full", "forbidden");
    if (isCooldownRefused && mayKeep) {
      keepUntil(end);
      result.complete(true);
    } else if (isCooldownRefused) {
      Call release = call(Verb.RELEASE, grant, Clock.NEVER);
      release.start(response -> result.fail(failure), other -> result.fail(failure));
    } else {
      result.fail(failure);
      if (!failure.isGrantGone()) {
        plain();
      }
    }
  }

  private void keepUntil(long end) {
    long now = Clock.now();
    if (now >= end) {
      plain();
      return;
    }
    long next = Math.min(end, now + ttl / 3);
    call(Verb.EXTEND, grant.copy().put("ttl_ms", ttl), next).submit();
    session.loop.timer().at(next, () -> keepUntil(end));
  }

  private Call call(Verb verb, JsonObject body, long deadline) {
    return new Call(session, verb, body, deadline).forTtl(ttl);
  }
}
