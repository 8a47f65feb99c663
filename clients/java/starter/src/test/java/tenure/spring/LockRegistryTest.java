package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.isFree;
import static tenure.spring.Applications.onOtherThread;
import static tenure.spring.Applications.tokenOf;
import static tenure.spring.Applications.until;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.LockRegistry;
import tenure.Tenure;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

@ExtendWith(TenureExtension.class)
class LockRegistryTest {
  static Lock obtain(ApplicationContext context, String key) {
    return context.getBean(LockRegistry.class).obtain(key);
  }

  @Test
  void lockIsReentrantAndBelongsToItsThread() {
    application()
        .run(context -> {
          Lock lock = obtain(context, "reentrant");
          assertThat(lock.tryLock(1, TimeUnit.MILLISECONDS)).isTrue();
          assertThat(obtain(context, "reentrant").tryLock()).isTrue();
          assertThat(onOtherThread(() -> lock.tryLock() || lock.tryLock(50, TimeUnit.MILLISECONDS)))
              .isFalse();
          onOtherThread(
              () -> assertThatThrownBy(lock::unlock).isInstanceOf(IllegalStateException.class));
          lock.unlock();
          assertThat(Fencing.token()).isEqualTo(tokenOf("reentrant"));
          lock.unlock();
          until(() -> isFree("reentrant"));
        });
  }

  @Test
  void interruptedThreadLocksAndUnlocks() {
    application()
        .run(context -> {
          Lock lock = obtain(context, "interrupted");
          Thread.currentThread().interrupt();
          lock.lock();
          try {
            assertThat(Fencing.isHeld()).isTrue();
          } finally {
            lock.unlock();
          }
          assertThatThrownBy(lock::lockInterruptibly).isInstanceOf(InterruptedException.class);
          assertThat(isFree("interrupted")).isTrue();
        });
  }

  @Test
  void shutdownWaitsForAWaiter(Tenure other) {
    application()
        .run(context -> {
          Lock lock = obtain(context, "contended");
          var isStopped = new AtomicBoolean();
          try (var lease = other.lock("contended")) {
            var waiter = new Thread(lock::lock);
            waiter.start();
            until(() -> waiter.getState().name().endsWith("WAITING"));
            context.getBean(OpenLocks.class).stop(() -> isStopped.set(true));
            assertThat(isStopped).isFalse();
          }
          until(isStopped::get);
        });
  }

  @Test
  void lockOfADeadThreadIsReleasedAfterItsTtl() {
    application()
        .withPropertyValues("tenure.ttl=2s")
        .run(context -> {
          assertThat(onOtherThread(() -> obtain(context, "dead").tryLock())).isTrue();
          until(() -> isFree("dead"));
        });
  }

  @Test
  void workAfterALossIsDownAndItsUnlockThrows(TestServer server) {
    application()
        .run(context -> {
          var lock = (DistributedLock) obtain(context, "lost");
          lock.lock(Duration.ofSeconds(3));
          server.stop();
          until(() -> health(context).equals("DOWN"));
          assertThatThrownBy(lock::tryLock).isInstanceOf(CannotAcquireLockException.class);
          assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
          assertThat(health(context)).isEqualTo("UP");
          server.resume();
        });
  }

  @Test
  void unlockThrowsAfterAnUnnoticedRevoke(TestServer server) {
    application()
        .run(context -> {
          Lock lock = obtain(context, "revoked");
          assertThat(lock.tryLock()).isTrue();
          server.lose("revoked");
          assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
        });
  }

  @Test
  @Tag("exclusive")
  void initiatorStepsDownWithinTheTtlAndLeadsAgain(TestServer server) {
    application()
        .withPropertyValues("tenure.ttl=5s")
        .run(context -> {
          var initiator =
              new LockRegistryLeaderInitiator(
                  context.getBean(LockRegistry.class), new DefaultCandidate("a", "initiator"));
          initiator.start();
          until(() -> initiator.getContext().isLeader());
          server.stop();
          long startNanos = System.nanoTime();
          until(() -> !initiator.getContext().isLeader());
          // Belief lasts about 4.4 s.
          assertThat(Duration.ofNanos(System.nanoTime() - startNanos))
              .isLessThan(Duration.ofMillis(4_300));
          server.resume();
          until(() -> initiator.getContext().isLeader());
          initiator.destroy();
          until(() -> isFree("initiator"));
        });
  }

  @Test
  void bridgeNeedsBothLocks() {
    var old = new DefaultLockRegistry();
    Lock oldLock = old.obtain("both");
    application()
        .withBean(DefaultLockRegistry.class, () -> old)
        .withPropertyValues("tenure.bridge.lock-registry=true")
        .run(context -> {
          Lock lock = obtain(context, "both");
          assertThat(lock.tryLock()).isTrue();
          assertThat(isFree("both")).isFalse();
          assertThat(onOtherThread(() -> oldLock.tryLock())).isFalse();
          lock.unlock();
          assertThat(onOtherThread(() -> oldLock.tryLock())).isTrue();
          assertThat(lock.tryLock(1, TimeUnit.MILLISECONDS)).isFalse();
          assertThat(isFree("both")).isTrue();
        });
  }

  record TypedUser(
      LockRegistry<DistributedLock> distributed,
      LockRegistry<Lock> plain,
      ExpirableLockRegistry<?> expirable) {}

  @Test
  void registryFitsEachTypeArgument() {
    application().withBean(TypedUser.class).run(context -> assertThat(context).hasNotFailed());
  }

  record ConcreteUser(DefaultLockRegistry registry) {}

  @Test
  void bypassOfTheBridgeFailsTheStart() {
    application()
        .withBean(ConcreteUser.class)
        .withBean(DefaultLockRegistry.class, DefaultLockRegistry::new)
        .withPropertyValues("tenure.bridge.lock-registry=true")
        .run(
            context -> assertThat(context).getFailure().hasMessageContaining("TenureLockRegistry"));
  }
}
