package tenure;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import tenure.internal.lease.Grant;
import tenure.internal.loop.Clock;
import tenure.internal.loop.Failure;
import tenure.internal.session.Session;

/**
 * A held lock, which the client extends in the background until it is closed. Thread-safe.
 *
 * <p>A lease belongs to no thread, and is not reentrant. Its loss interrupts nothing: check {@link
 * #isHeld}, and show the {@linkplain #token token} to the resource that the lock protects. Prefer
 * {@link Tenure#withLock}, which asks its work to stop in time.
 *
 * <p>A release ends {@link #isHeld} at once, and works on an interrupted thread. The client repeats
 * it in the background until the cluster responds. Further releases share the result of the first.
 */
public final class Lease implements AutoCloseable {
  private final Session session;
  private final Grant grant;

  /** Whether the program has asked for the release. */
  private final AtomicBoolean isReleased = new AtomicBoolean();

  Lease(Session session, Grant grant) {
    this.session = session;
    this.grant = grant;
  }

  /** Returns the lease's name. */
  public String name() {
    return grant.request.name();
  }

  /** Returns the holder's name. */
  public String holder() {
    return grant.holder;
  }

  /** Returns the fencing token, an unsigned number. Each later holder has a higher one. */
  public long token() {
    return grant.token;
  }

  /** Returns the ttl with which the lease was taken. */
  public Duration ttl() {
    return Duration.ofMillis(grant.request.ttl());
  }

  /** Returns whether the program may act as the holder. Once false, it stays false. */
  public boolean isHeld() {
    return grant.remaining() > 0;
  }

  /**
   * Returns how long {@link #isHeld} stays true if no further extend succeeds, at most until the
   * limit.
   */
  public Duration remaining() {
    return Duration.ofMillis(grant.remaining());
  }

  /** Returns a new future that completes when the lease is lost or released. */
  public CompletableFuture<Void> ended() {
    return Outcomes.future(grant.ended);
  }

  /** Like {@link #ended}, but it also completes at a revoke, while the lease is still held. */
  public CompletableFuture<Void> ending() {
    return Outcomes.future(grant.ending);
  }

  /** Replaces the value that readers of the lease see. */
  public void setValue(String value) throws InterruptedException {
    try {
      grant.setValue(Arguments.value(value));
    } catch (Failure failure) {
      throw Outcomes.exception(failure);
    }
  }

  /**
   * Sets a hard limit, for work that cannot be cancelled. The client releases the lease at the
   * limit, even if the work still runs. Before the limit, no other process takes over, even after a
   * crash of this one, provided that the namespace allows so long a ttl.
   *
   * <p>The call waits for the cluster for at most the request timeout.
   *
   * @return false if the lease is no longer held, or if the cluster has not confirmed the limit
   */
  public boolean setLimit(Duration fromNow) {
    return grant.limitTo(Clock.now() + Arguments.millis("limit", fromNow));
  }

  /**
   * Releases the lease, and waits for at most the request timeout.
   *
   * @throws RefusedException if the grant had ended already
   * @throws UnknownOutcomeException if the cluster has not responded in time
   */
  public void release() {
    release(Duration.ZERO);
  }

  /**
   * Like {@link #release()}, but no client can take the lease during the cooldown.
   *
   * <p>If the namespace refuses the cooldown, the call releases without one, and throws. A lease
   * with a {@linkplain #setLimit limit} keeps its grant for that time instead.
   */
  public void release(Duration cooldown) {
    long millis = Arguments.within("cooldown", cooldown, 0, Arguments.COOLDOWN_MS_MAX);
    isReleased.set(true);
    grant.release(millis);
    try {
      grant.awaitRelease(session.deadline());
    } catch (Failure failure) {
      throw Outcomes.exception(failure);
    }
  }

  /** Releases the lease without waiting. The future completes when the cluster has responded. */
  public CompletableFuture<Void> releaseAsync() {
    isReleased.set(true);
    return Outcomes.future(grant.release(0));
  }

  /**
   * Like {@link #release()}, but it only logs an unconfirmed release. It does not wait after a
   * loss, and does nothing after a release.
   *
   * @throws CancelledException if the lease was lost or has reached its limit
   */
  @Override
  public void close() {
    if (!isReleased.getAndSet(true) && !grant.releaseAfterWork()) {
      throw new CancelledException(
          grant + " ended before its release, so another holder may have worked at the same time");
    }
  }

  /** Only for the starter. It can change in any release. */
  public Grant internals() {
    return grant;
  }

  @Override
  public String toString() {
    return grant.toString();
  }
}
