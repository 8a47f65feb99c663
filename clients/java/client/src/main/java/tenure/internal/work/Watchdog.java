package tenure.internal.work;

import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Log;
import tenure.internal.loop.Loop;
import tenure.internal.session.Call;
import tenure.internal.session.Session;
import tenure.internal.session.Verb;

/**
 * Finds stuck work, logs it, and reports it to the cluster. Thread-safe.
 *
 * <p>Work is stuck if it outlives its lease by a second, or ignores a stop for a minute. It costs
 * no timer before its loss or its stop.
 */
public final class Watchdog {
  private static final long AFTER_LOSS_MS = 1_000;
  private static final long AFTER_STOP_MS = 60_000;
  private static final long REPORT_INTERVAL_MS = 20_000;

  /** The API has these names in lower case. */
  private enum Reason {
    OUTLIVED_LEASE("still runs after the loss of its lease"),
    IGNORES_STOP("has ignored a stop for over a minute");

    private final String predicate;

    Reason(String predicate) {
      this.predicate = predicate;
    }
  }

  private final Session session;

  /** The work that must stop, and has not ended. */
  private final Set<Watch> stopping = ConcurrentHashMap.newKeySet();

  Watchdog(Session session) {
    this.session = session;
  }

  /** Watches work until {@link Watch#end}. The reports name the first grant. */
  public Watch watch(String title, List<Grant> grants) {
    Watch watch = new Watch(title, grants.getFirst());
    for (Grant grant : grants) {
      grant.ended.onDone(() -> watch.onEndOf(grant));
    }
    return watch;
  }

  /** Describes each piece of stuck work. */
  public List<String> problems() {
    return stopping.stream().map(Watch::problem).filter(Objects::nonNull).sorted().toList();
  }

  /** One piece of work. */
  public final class Watch {
    private final String title;
    private final Grant grant;
    private final AtomicLong lostAt = new AtomicLong(Clock.NEVER);
    private volatile long stoppedAt = Clock.NEVER;
    private volatile boolean hasEnded;

    /** These two belong to the loop. */
    private final Loop.Timer timer = session.loop.timer();

    private boolean isLogged;

    private Watch(String title, Grant grant) {
      this.title = title;
      this.grant = grant;
    }

    /** The work has ended. */
    public void end() {
      hasEnded = true;
      if (stopping.remove(this)) {
        session.loop.post(timer::cancel);
      }
    }

    /** The work was asked to stop. */
    void onStop() {
      stoppedAt = Clock.now();
      arm();
    }

    /** Null unless the work is stuck. */
    @Nullable String problem() {
      Reason reason = reason();
      return reason == null ? null : describe(reason);
    }

    /** The program can end a grant under its work on purpose, as with ShedLock's limit. */
    private void onEndOf(Grant ended) {
      if (!hasEnded && !ended.isRetired() && lostAt.compareAndSet(Clock.NEVER, Clock.now())) {
        arm();
      }
    }

    private void arm() {
      stopping.add(this);
      session.loop.post(this::check);
    }

    private @Nullable Reason reason() {
      long now = Clock.now();
      if (hasEnded) {
        return null;
      }
      if (now >= lostAt.get() + AFTER_LOSS_MS) {
        return Reason.OUTLIVED_LEASE;
      }
      return now >= stoppedAt + AFTER_STOP_MS ? Reason.IGNORES_STOP : null;
    }

    private String describe(Reason reason) {
      return title + " is stuck: it " + reason.predicate;
    }

    private void check() {
      Reason reason = reason();
      if (hasEnded) {
        stopping.remove(this);
      } else if (reason == null) {
        timer.at(Math.min(lostAt.get() + AFTER_LOSS_MS, stoppedAt + AFTER_STOP_MS), this::check);
      } else {
        report(reason);
        timer.after(REPORT_INTERVAL_MS, this::check);
      }
    }

    private void report(Reason reason) {
      if (!isLogged) {
        isLogged = true;
        Log.warn(describe(reason));
      }
      JsonObject body =
          session
              .body(grant.request.name())
              .put("holder", grant.holder)
              .put("token", Long.toUnsignedString(grant.token))
              .put("reason", reason.name().toLowerCase(Locale.ROOT));
      // An older member refuses the call, and the next report repeats a lost one.
      new Call(session, Verb.STUCK, body, session.deadline()).start(_ -> {}, _ -> {});
    }
  }
}
