package tenure.spring;

import java.time.Duration;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;
import tenure.Tenure;

/**
 * Spring Integration's locks as leases. The interfaces are raw, because only version 7 is generic.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
final class TenureLockRegistry implements ExpirableLockRegistry, RenewableLockRegistry {
  private static final boolean HAS_DISTRIBUTED_LOCK =
      ClassUtils.isPresent(
          "org.springframework.integration.support.locks.DistributedLock",
          TenureLockRegistry.class.getClassLoader());

  private final LeaseNames names;
  private final ThreadLeases leases;

  /** In a bridge, the registry that the application is leaving. */
  private final @Nullable LockRegistry oldRegistry;

  TenureLockRegistry(
      Tenure client,
      LeaseNames names,
      OpenLocks locks,
      RegistryProperties properties,
      @Nullable LockRegistry oldRegistry) {
    this.names = names;
    this.leases = new ThreadLeases(client, locks, properties.lockOptions());
    this.oldRegistry = oldRegistry;
  }

  @Override
  public Lock obtain(Object lockKey) {
    String key = text(lockKey);
    Lock oldLock = oldRegistry == null ? null : oldRegistry.obtain(key);
    if (HAS_DISTRIBUTED_LOCK) {
      return DistributedRegistryLock.create(leases, key, names.of(key), oldLock);
    }
    return new RegistryLock(leases, key, names.of(key), oldLock);
  }

  private static String text(Object lockKey) {
    // Another object's text can differ between replicas.
    Assert.isInstanceOf(String.class, lockKey, "a lock's key must be a String");
    return (String) lockKey;
  }

  @Override
  public void renewLock(Object lockKey) {
    leases.renew(names.of(text(lockKey)), null, () -> inOld(old -> old.renewLock(lockKey)));
  }

  @Override
  public void renewLock(Object lockKey, Duration ttl) {
    leases.renew(names.of(text(lockKey)), ttl, () -> inOld(old -> old.renewLock(lockKey, ttl)));
  }

  /** The client extends its leases by itself, so only an old registry needs the scheduler. */
  @Override
  public void setRenewalTaskScheduler(TaskScheduler scheduler) {
    inOld(old -> old.setRenewalTaskScheduler(scheduler));
  }

  private void inOld(Consumer<RenewableLockRegistry> call) {
    if (oldRegistry instanceof RenewableLockRegistry renewable) {
      call.accept(renewable);
    }
  }

  /** This registry keeps no state for unused locks, but the old one may. */
  @Override
  public void expireUnusedOlderThan(long age) {
    if (oldRegistry instanceof ExpirableLockRegistry expirable) {
      expirable.expireUnusedOlderThan(age);
    }
  }
}
