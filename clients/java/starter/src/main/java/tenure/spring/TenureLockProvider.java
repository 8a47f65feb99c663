package tenure.spring;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.util.Assert;
import tenure.Lease;
import tenure.LockOptions;
import tenure.Tenure;
import tenure.TenureException;
import tenure.UnavailableException;

/**
 * ShedLock's locks as leases. {@code lockAtMostFor} is the lease's limit, and the rest of {@code
 * lockAtLeastFor} becomes a cooldown. Both count on the monotonic clock.
 *
 * <p>As with ShedLock's own providers, nothing stops a job, and an unlock waits for no transaction.
 */
final class TenureLockProvider implements ExtensibleLockProvider {
  private static final Log LOG = LogFactory.getLog(TenureLockProvider.class);

  private final Tenure client;
  private final LeaseNames names;
  private final OpenLocks locks;

  /** In a bridge, the provider that the application is leaving. */
  private final @Nullable LockProvider oldProvider;

  TenureLockProvider(
      Tenure client, LeaseNames names, OpenLocks locks, @Nullable LockProvider oldProvider) {
    this.client = client;
    this.names = names;
    this.locks = locks;
    this.oldProvider = oldProvider;
  }

  /**
   * Returns the bridge to an old provider. If that provider extends its locks by itself, ours must
   * last as long, or a replica without the bridge could start a slow job again.
   */
  static LockProvider bridge(Tenure client, LeaseNames names, OpenLocks locks, LockProvider old) {
    if (!(old instanceof KeepAliveLockProvider)) {
      return new TenureLockProvider(client, names, locks, old);
    }
    LockProvider selfExtending = configuration -> old.lock(configuration).map(SelfExtending::new);
    var bridge = new TenureLockProvider(client, names, locks, selfExtending);
    return new KeepAliveLockProvider(bridge, locks.scheduler());
  }

  private record SelfExtending(SimpleLock lock) implements SimpleLock {
    @Override
    public void unlock() {
      lock.unlock();
    }

    @Override
    public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
      return Optional.of(this);
    }
  }

  /** Waits neither for the lease nor through an outage, because a late claim repeats a tick. */
  @Override
  public Optional<SimpleLock> lock(LockConfiguration configuration) {
    CompletableFuture<Void> done = locks.beginWork();
    Optional<SimpleLock> lock = Optional.empty();
    try {
      long startNanos = System.nanoTime();
      var options = LockOptions.defaults().limit(configuration.getLockAtMostFor());
      lock =
          client
              .tryLock(names.ofShedLock(configuration.getName()), options)
              .flatMap(lease -> start(lease, configuration, startNanos, done));
      return lock;
    } finally {
      if (lock.isEmpty()) {
        done.complete(null);
      }
    }
  }

  private Optional<SimpleLock> start(
      Lease lease, LockConfiguration configuration, long startNanos, CompletableFuture<Void> done) {
    SimpleLock oldLock = null;
    if (oldProvider != null) {
      try {
        oldLock = oldProvider.lock(configuration).orElse(null);
      } finally {
        if (oldLock == null) {
          // Nothing ran here, so a cooldown could only suppress a later tick.
          lease.internals().releaseAfterWork();
        }
      }
      if (oldLock == null) {
        return Optional.empty();
      }
      if (!lease.isHeld()) {
        var _ = lease.releaseAsync();
        oldLock.unlock();
        throw new UnavailableException(
            lease.name() + " ended during the wait for the old provider, so the job did not run");
      }
    }
    var job = new Job(configuration.getName(), lease, oldLock, done);
    job.setTimes(startNanos, configuration.getLockAtMostFor(), configuration.getLockAtLeastFor());
    locks.locked(job, done);
    return Optional.of(new Handle(job));
  }

  /** One run, from its lock to its unlock. */
  private final class Job implements OpenLocks.Section {
    private final Lease lease;
    private final Fencing.Scope scope;
    private final CompletableFuture<Void> done;
    private volatile @Nullable SimpleLock oldLock;
    private volatile long atMostUntilNanos;
    private volatile long atLeastUntilNanos;

    Job(String name, Lease lease, @Nullable SimpleLock oldLock, CompletableFuture<Void> done) {
      this.lease = lease;
      this.scope = Fencing.enter(name, lease.token(), this::isHeld);
      this.oldLock = oldLock;
      this.done = done;
    }

    /** A bridge has no old lock after the old provider has refused an extend. */
    boolean isHeld() {
      return lease.isHeld() && (oldProvider == null || oldLock != null);
    }

    void setTimes(long startNanos, Duration atMostFor, Duration atLeastFor) {
      atMostUntilNanos = startNanos + TimeUnit.NANOSECONDS.convert(atMostFor);
      atLeastUntilNanos = startNanos + TimeUnit.NANOSECONDS.convert(atLeastFor);
    }

    boolean extend(Duration atMostFor, Duration atLeastFor) {
      Assert.isTrue(
          atLeastFor.compareTo(atMostFor) <= 0, "lockAtLeastFor is longer than lockAtMostFor");
      long startNanos = System.nanoTime();
      if (oldLock != null) {
        oldLock = oldLock.extend(atMostFor, atLeastFor).orElse(null);
      }
      if (!isHeld() || !lease.setLimit(atMostFor)) {
        return false;
      }
      setTimes(startNanos, atMostFor, atLeastFor);
      return true;
    }

    void unlock() {
      scope.close();
      locks.unlocked(this);
      try {
        if (oldLock != null) {
          oldLock.unlock();
        }
      } finally {
        release();
      }
    }

    private void release() {
      if (!isHeld()) {
        LOG.warn(
            lease.name() + ": the job outlived its lock, so it may have overlapped another run");
      }
      long cooldownMs = TimeUnit.NANOSECONDS.toMillis(atLeastUntilNanos - System.nanoTime());
      try {
        if (cooldownMs > 0) {
          lease.release(Duration.ofMillis(cooldownMs));
        } else {
          lease.release();
        }
      } catch (TenureException e) {
        // The client repeats an unanswered release. An exception would hide the job's own result.
        LOG.warn(lease.name() + ": the release is not confirmed: " + e.getMessage());
      } finally {
        done.complete(null);
      }
    }

    @Override
    public Lease lease() {
      return lease;
    }

    /** ShedLock lets a lock run out without an unlock. The client releases it at its limit. */
    @Override
    public boolean endIfAbandoned() {
      if (lease.isHeld() || System.nanoTime() - atMostUntilNanos < 0) {
        return false;
      }
      done.complete(null);
      return true;
    }
  }

  /**
   * Valid for one unlock or one successful extend. ShedLock's own base class also forbids an unlock
   * after a failed extend, which would keep the grant until its limit.
   */
  private static final class Handle implements SimpleLock {
    private final Job job;
    private volatile boolean isValid = true;

    Handle(Job job) {
      this.job = job;
    }

    @Override
    public void unlock() {
      checkValid();
      isValid = false;
      job.unlock();
    }

    @Override
    public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
      checkValid();
      if (!job.extend(lockAtMostFor, lockAtLeastFor)) {
        return Optional.empty();
      }
      isValid = false;
      return Optional.of(new Handle(job));
    }

    private void checkValid() {
      Assert.state(isValid, () -> job.lease.name() + " was already unlocked or extended");
    }
  }
}
