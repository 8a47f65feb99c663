package tenure.spring;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.util.Assert;
import tenure.Lease;
import tenure.LockOptions;
import tenure.RefusedException;
import tenure.Tenure;
import tenure.TenureException;

/**
 * Makes leases reentrant, and ties each to a thread. Other threads of the process wait in the
 * cluster's queue, like other replicas. The exceptions are those of Spring's own registries.
 *
 * <p>LockRegistryLeaderInitiator re-enters its lock as a heartbeat. After an exception, it unlocks
 * and only then steps down. So a re-entry throws shortly before belief ends, and the following
 * unlock does not wait for the cluster.
 *
 * <p>A last unlock inside a transaction takes effect at the transaction's end. The next holder
 * could otherwise read the data before the commit, and overwrite it. Until then, the thread can
 * lock again without a wait.
 */
final class ThreadLeases {
  private record Owner(Thread thread, String name) {}

  private final Tenure client;
  private final OpenLocks locks;
  private final LockOptions defaults;
  private final Map<Owner, Hold> holds = new ConcurrentHashMap<>();

  ThreadLeases(Tenure client, OpenLocks locks, LockOptions defaults) {
    this.defaults = defaults;
    this.client = client;
    this.locks = locks;
  }

  /** Takes or re-enters the lease {@code name}. A {@code wait} of null has no limit. */
  boolean enter(String key, String name, @Nullable Duration wait, @Nullable Duration ttl)
      throws InterruptedException {
    var owner = new Owner(Thread.currentThread(), name);
    Hold hold = holds.get(owner);
    if (hold != null && !hold.expectsUnlock()) {
      if (!hold.isOwnerTold) {
        // A new lease would hide the loss from an outer section of this thread.
        hold.isOwnerTold = true;
        throw new CannotAcquireLockException(
            "cannot re-enter " + name + ": its renewal has failed");
      }
      end(hold);
      hold = null;
    }
    if (hold == null) {
      // A waiter also delays a shutdown, or its work could start while the DataSource closes.
      CompletableFuture<Void> waiting = locks.beginWork();
      CompletableFuture<Void> done;
      try {
        Optional<Lease> lease = acquire(name, wait, ttl == null ? defaults : defaults.ttl(ttl));
        if (lease.isEmpty()) {
          return false;
        }
        done = locks.beginWork();
        hold = new Hold(key, lease.get(), done, it -> holds.remove(owner, it));
      } finally {
        waiting.complete(null);
      }
      holds.put(owner, hold);
      locks.locked(hold, done);
    } else if (hold.isEnding()) {
      throw new CannotAcquireLockException(
          "cannot re-enter " + name + ": its lease is lost or about to end");
    }
    hold.enter();
    return true;
  }

  /** Unlocks once, after {@code unlockOld}. The last unlock throws if the lease was lost. */
  void exit(String name, Runnable unlockOld) {
    Hold hold = holds.get(new Owner(Thread.currentThread(), name));
    if (hold != null && hold.count() == 1 && hold.isHeld() && Transactions.isWriting()) {
      deferExit(hold, unlockOld);
      return;
    }
    try {
      unlockOld.run();
    } finally {
      checkNotLost(name, exitOnce(name));
    }
  }

  private void deferExit(Hold hold, Runnable unlockOld) {
    Transactions.atEnd(
        () -> checkNotLost(hold.lease().name(), hold.isHeld()), () -> finishExit(hold, unlockOld));
    hold.deferredUnlocks.incrementAndGet();
    hold.exit();
  }

  private void finishExit(Hold hold, Runnable unlockOld) {
    hold.deferredUnlocks.decrementAndGet();
    try {
      unlockOld.run();
    } finally {
      checkNotLost(hold.lease().name(), hold.depth() > 0 || end(hold));
    }
  }

  private static void checkNotLost(String name, boolean wasHeld) {
    if (!wasHeld) {
      throw new ConcurrentModificationException(
          name
              + " was lost before its release, so another holder may have worked at the same time");
    }
  }

  /** Unlocks once, if no work has relied on the lease. */
  void undoEnter(String name) {
    exitOnce(name);
  }

  /**
   * Extends the lease for any thread, and then runs {@code renewOld}. If either fails, the lease
   * expires, because a program that is told of a loss may neither work nor unlock.
   */
  void renew(String name, @Nullable Duration ttl, Runnable renewOld) {
    Assert.isTrue(ttl == null || ttl.toMillis() > 0, "the ttl must be at least 1 ms");
    Hold own = holds.get(new Owner(Thread.currentThread(), name));
    // Another thread cannot say which hold it means, if one was lost and a second has followed.
    List<Hold> meant = own != null && !own.isOwnerTold ? List.of(own) : inUse(name);
    Assert.state(!meant.isEmpty(), "cannot renew " + name + ": this replica does not hold it");
    boolean isRenewed = false;
    try {
      for (Hold hold : meant) {
        Assert.state(
            hold.renew(ttl == null ? hold.lease().ttl() : ttl),
            "cannot renew "
                + name
                + ": its lease is lost, the cluster has not responded in time, or the namespace allows no such ttl");
      }
      renewOld.run();
      isRenewed = true;
    } finally {
      if (!isRenewed) {
        meant.forEach(Hold::giveUp);
        if (own != null) {
          own.isOwnerTold = true;
        }
      }
    }
  }

  private List<Hold> inUse(String name) {
    return holds.values().stream()
        .filter(hold -> hold.lease().name().equals(name) && hold.expectsUnlock())
        .toList();
  }

  /** Returns false if this was the last unlock, and the lease was lost. */
  private boolean exitOnce(String name) {
    Hold hold = current(name);
    hold.exit();
    if (hold.depth() == 0) {
      return end(hold);
    }
    return hold.count() > 0 || hold.isHeld();
  }

  private boolean end(Hold hold) {
    hold.forget();
    locks.unlocked(hold);
    return hold.end();
  }

  boolean isReentered(String name) {
    return current(name).depth() > 1;
  }

  boolean isHeld(String name) {
    return current(name).isHeld();
  }

  private Hold current(String name) {
    Hold hold = holds.get(new Owner(Thread.currentThread(), name));
    if (hold == null || hold.count() == 0) {
      throw new IllegalStateException("this thread does not hold " + name);
    }
    return hold;
  }

  private Optional<Lease> acquire(String name, @Nullable Duration wait, LockOptions options)
      throws InterruptedException {
    try {
      if (wait == null) {
        return Optional.of(client.lock(name, options));
      }
      if (wait.isZero() || wait.isNegative()) {
        return client.tryLock(name, options);
      }
      return Optional.of(client.lock(name, options.timeout(wait)));
    } catch (TenureException e) {
      if (wait != null && e instanceof RefusedException refusal && refusal.isHeld()) {
        return Optional.empty();
      }
      throw new CannotAcquireLockException("cannot lock " + name + ": " + e.getMessage(), e);
    }
  }
}
