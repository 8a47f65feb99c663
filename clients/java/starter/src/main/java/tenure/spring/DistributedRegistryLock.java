package tenure.spring;

import java.time.Duration;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;
import org.springframework.integration.support.locks.DistributedLock;

/** A lock for Spring Integration 7, whose calls can set the ttl. The lease is still extended. */
final class DistributedRegistryLock extends RegistryLock implements DistributedLock {
  private DistributedRegistryLock(
      ThreadLeases leases, String key, String name, @Nullable Lock oldLock) {
    super(leases, key, name, oldLock);
  }

  /** Hides this type from the caller's verifier, which could not load it with version 6. */
  static Lock create(ThreadLeases leases, String key, String name, @Nullable Lock oldLock) {
    return new DistributedRegistryLock(leases, key, name, oldLock);
  }

  @Override
  public void lock(Duration ttl) {
    takeUninterruptibly(null, ttl, withTtl(ttl));
  }

  @Override
  public boolean tryLock(Duration waitTime, Duration ttl) throws InterruptedException {
    return take(waitTime, ttl, withTtl(ttl));
  }

  private static OldAttempt withTtl(Duration ttl) {
    return (old, wait) -> {
      if (!(old instanceof DistributedLock distributed)) {
        return takeOld(old, wait);
      }
      if (wait != null) {
        return distributed.tryLock(wait, ttl);
      }
      distributed.lock(ttl);
      return true;
    };
  }
}
