package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.isFree;
import static tenure.spring.Applications.onOtherThread;
import static tenure.spring.Applications.tokenOf;
import static tenure.spring.Applications.until;
import static tenure.spring.LockRegistryTest.obtain;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

@ExtendWith(TenureExtension.class)
class RenewalTest {
  private static RenewableLockRegistry<?> registry(ApplicationContext context) {
    return context.getBean(RenewableLockRegistry.class);
  }

  @Test
  void anyThreadRenewsUntilTheLoss(TestServer server) {
    application()
        .run(context -> {
          Runnable renew = () -> registry(context).renewLock("renewed");
          assertThatIllegalStateException().isThrownBy(renew::run);
          Lock lock = obtain(context, "renewed");
          assertThat(lock.tryLock()).isTrue();
          renew.run();
          onOtherThread(Executors.callable(renew));
          server.lose("renewed");
          onOtherThread(() -> assertThatIllegalStateException().isThrownBy(renew::run));
          assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
        });
  }

  /** The lease is still held, but a success would promise a whole ttl. */
  @Test
  void renewalFailsInAnOutageAndTheThreadLocksAgain(TestServer server) {
    application()
        .withPropertyValues("tenure.request-timeout=2s")
        .run(context -> {
          Lock lock = obtain(context, "again");
          assertThat(lock.tryLock(90, TimeUnit.SECONDS)).isTrue();
          long first = Fencing.token();
          server.stop();
          assertThatIllegalStateException().isThrownBy(() -> registry(context).renewLock("again"));
          assertThat(Fencing.isHeld()).isFalse();
          server.resume();
          assertThat(lock.tryLock(90, TimeUnit.SECONDS)).isTrue();
          assertThat(tokenOf("again")).isEqualTo(Fencing.token()).isGreaterThan(first);
          lock.unlock();
          until(() -> isFree("again"));
        });
  }

  @Test
  void ownerLearnsOfALossThatOnlyItsWatchdogWasTold(TestServer server) {
    application()
        .run(context -> {
          for (String name : List.of("owner-renews", "owner-locks")) {
            Lock lock = obtain(context, name);
            Runnable renew = () -> registry(context).renewLock(name);
            assertThat(lock.tryLock()).isTrue();
            server.lose(name);
            onOtherThread(() -> assertThatIllegalStateException().isThrownBy(renew::run));
            if (name.equals("owner-renews")) {
              assertThat(onOtherThread(() -> lock.tryLock(90, TimeUnit.SECONDS))).isTrue();
              assertThatIllegalStateException().isThrownBy(renew::run);
            } else {
              assertThatThrownBy(lock::tryLock).isInstanceOf(CannotAcquireLockException.class);
            }
            assertThatThrownBy(lock::unlock).isInstanceOf(ConcurrentModificationException.class);
          }
        });
  }

  /** The second thread's program steps down, so its lease must not be extended for ever. */
  @Test
  void failedRenewalEndsEachHoldThatItCouldMean(TestServer server) {
    var second = Executors.newSingleThreadExecutor();
    application()
        .withPropertyValues("tenure.ttl=4s")
        .run(context -> {
          Lock lock = obtain(context, "both-holds");
          assertThat(lock.tryLock(90, TimeUnit.SECONDS)).isTrue();
          server.lose("both-holds");
          assertThat(second.submit(() -> lock.tryLock(90, TimeUnit.SECONDS)).get()).isTrue();
          Runnable renew = () -> registry(context).renewLock("both-holds");
          onOtherThread(() -> assertThatIllegalStateException().isThrownBy(renew::run));
          until(() -> isFree("both-holds"));
        });
    second.shutdown();
  }

  @Test
  void renewalBeyondTheLongestTtlFails() {
    application()
        .run(context -> {
          assertThat(obtain(context, "capped").tryLock()).isTrue();
          assertThatIllegalStateException()
              .isThrownBy(() -> registry(context).renewLock("capped", Duration.ofDays(2)));
          assertThatThrownBy(obtain(context, "capped")::unlock)
              .isInstanceOf(ConcurrentModificationException.class);
        });
  }

  /** Renews only while {@code isHeld}. */
  record OldRegistry(AtomicBoolean isHeld) implements RenewableLockRegistry<Lock> {
    @Override
    public Lock obtain(Object key) {
      return new ReentrantLock();
    }

    @Override
    public void renewLock(Object key) {
      if (!isHeld.get()) {
        throw new IllegalStateException("lost in the old store");
      }
    }

    @Override
    public void renewLock(Object key, Duration ttl) {
      renewLock(key);
    }
  }

  @Test
  void lossInTheOldStoreEndsTheLeaseWithoutAnUnlock() {
    var old = new OldRegistry(new AtomicBoolean(true));
    application()
        .withBean(OldRegistry.class, () -> old)
        .withPropertyValues("tenure.bridge.lock-registry=true", "tenure.ttl=5s")
        .run(context -> {
          obtain(context, "bridged").lock();
          registry(context).renewLock("bridged");
          old.isHeld().set(false);
          assertThatThrownBy(() -> registry(context).renewLock("bridged"))
              .hasMessage("lost in the old store");
          until(() -> isFree("bridged"));
          assertThat(health(context)).isEqualTo("UP");
          var isStopped = new AtomicBoolean();
          context.getBean(OpenLocks.class).stop(() -> isStopped.set(true));
          assertThat(isStopped).isTrue();
        });
  }

  @Test
  void renewalOutlastsTheThreadAndAnOutage(TestServer server) {
    application()
        .run(context -> {
          var lock = (DistributedLock) obtain(context, "long");
          Duration ttl = Duration.ofSeconds(4);
          Runnable take =
              () -> {
                lock.lock(ttl);
                registry(context).renewLock("long", Duration.ofMinutes(1));
              };
          onOtherThread(Executors.callable(take));
          try (var shorter = server.builder().ttl(ttl).open()) {
            var clock = shorter.lock("long-clock");
            server.stop();
            until(() -> !clock.isHeld());
            server.resume();
            until(() -> isFree("long-clock"));
          }
          registry(context).renewLock("long");
          assertThat(isFree("long")).isFalse();
        });
  }
}
