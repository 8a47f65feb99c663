package tenure.spring;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.CannotAcquireLockException;

/**
 * A lock of the registry. It has no state, so all locks of one key are interchangeable.
 *
 * <p>In a bridge, each call also goes to the old lock. That includes a re-entry, because Spring's
 * registries renew their locks then.
 */
class RegistryLock implements Lock {
  /** Takes the old lock of a bridge. */
  interface OldAttempt {
    /** {@code wait} is the time left, or null for no limit. */
    boolean take(Lock old, @Nullable Duration wait) throws InterruptedException;
  }

  private final ThreadLeases leases;
  private final String key;
  private final String name;
  private final @Nullable Lock oldLock;

  RegistryLock(ThreadLeases leases, String key, String name, @Nullable Lock oldLock) {
    this.leases = leases;
    this.key = key;
    this.name = name;
    this.oldLock = oldLock;
  }

  @Override
  public void lock() {
    takeUninterruptibly(null, null, RegistryLock::takeOld);
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    take(null, null, RegistryLock::takeOld);
  }

  @Override
  public boolean tryLock() {
    return takeUninterruptibly(Duration.ZERO, null, RegistryLock::takeOld);
  }

  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    return take(Duration.ofNanos(unit.toNanos(time)), null, RegistryLock::takeOld);
  }

  @Override
  public void unlock() {
    leases.exit(name, oldLock == null ? () -> {} : oldLock::unlock);
  }

  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("a distributed lock has no conditions");
  }

  final boolean takeUninterruptibly(
      @Nullable Duration wait, @Nullable Duration ttl, OldAttempt attempt) {
    boolean wasInterrupted = false;
    try {
      while (true) {
        try {
          return take(wait, ttl, attempt);
        } catch (InterruptedException e) {
          wasInterrupted = true;
        }
      }
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  final boolean take(@Nullable Duration wait, @Nullable Duration ttl, OldAttempt attempt)
      throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    long startNanos = System.nanoTime();
    if (!leases.enter(key, name, wait, ttl)) {
      return false;
    }
    if (oldLock == null) {
      return true;
    }
    boolean hasBoth = false;
    try {
      Duration left = wait == null ? null : wait.minusNanos(System.nanoTime() - startNanos);
      // RedisLockRegistry reads a wait of -1 ms as no limit.
      hasBoth = cross(oldLock, left != null && left.isNegative() ? Duration.ZERO : left, attempt);
      return hasBoth;
    } finally {
      if (!hasBoth) {
        leases.undoEnter(name);
      }
    }
  }

  /** Takes the old lock, while the thread has ours. */
  private boolean cross(Lock old, @Nullable Duration wait, OldAttempt attempt)
      throws InterruptedException {
    if (!attempt.take(old, wait)) {
      if (leases.isReentered(name)) {
        // After a result of false, LockRegistryLeaderInitiator would never unlock ours.
        throw new CannotAcquireLockException(name + " was lost in the old registry");
      }
      return false;
    }
    if (!leases.isHeld(name)) {
      old.unlock();
      throw new CannotAcquireLockException(name + " was lost during the wait for the old registry");
    }
    return true;
  }

  static boolean takeOld(Lock old, @Nullable Duration wait) throws InterruptedException {
    if (wait != null) {
      return old.tryLock(wait.toMillis(), TimeUnit.MILLISECONDS);
    }
    old.lockInterruptibly();
    return true;
  }
}
