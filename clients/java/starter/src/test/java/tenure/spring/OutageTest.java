package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.isFree;
import static tenure.spring.Applications.readiness;
import static tenure.spring.Applications.until;
import static tenure.spring.Applications.withDefaultOutageTimeout;
import static tenure.spring.LockRegistryTest.obtain;

import java.time.Duration;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.dao.CannotAcquireLockException;
import tenure.LockOptions;
import tenure.Tenure;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

@ExtendWith(TenureExtension.class)
class OutageTest {
  private static FutureTask<Boolean> lockInThread(Lock lock) {
    var waiter = new FutureTask<>(() -> lockAndUnlock(lock));
    new Thread(waiter).start();
    return waiter;
  }

  private static boolean lockAndUnlock(Lock lock) {
    lock.lock();
    try {
      return Fencing.isHeld();
    } finally {
      lock.unlock();
    }
  }

  @Test
  void outageTimeoutEndsOnlyAWaitThroughAnOutage(TestServer server, Tenure other) {
    withDefaultOutageTimeout()
        .run(context -> {
          Lock lock = obtain(context, "outage");
          try (var held = other.lock("outage", LockOptions.defaults().ttl(Duration.ofMinutes(5)))) {
            FutureTask<Boolean> waiter = lockInThread(lock);
            assertThatThrownBy(() -> waiter.get(7, TimeUnit.SECONDS))
                .isInstanceOf(TimeoutException.class);
            server.stop();
            assertThatThrownBy(() -> waiter.get(90, TimeUnit.SECONDS))
                .hasCauseInstanceOf(CannotAcquireLockException.class)
                .hasMessageContaining("the outage timeout is 5000 ms");
            assertThatThrownBy(lock::lock).hasMessageContaining("nothing was sent");
            assertThat(health(context)).isEqualTo("UP");
            assertThat(readiness(context)).isEqualTo("UP");
            server.resume();
          }
          until(() -> {
            try {
              return lockAndUnlock(lock);
            } catch (CannotAcquireLockException stillUnreachable) {
              return false;
            }
          });
        });
  }

  @Test
  void lockWaitsThroughAShorterOutage(TestServer server) {
    application()
        .withPropertyValues("tenure.request-timeout=200ms")
        .run(context -> {
          server.stop();
          FutureTask<Boolean> waiter = lockInThread(obtain(context, "patient"));
          assertThatThrownBy(() -> waiter.get(3, TimeUnit.SECONDS))
              .isInstanceOf(TimeoutException.class);
          server.resume();
          assertThat(waiter.get(90, TimeUnit.SECONDS)).isTrue();
        });
  }

  @Test
  void stopClosesTheConnectionUntilTheNextCall() {
    application()
        .run(context -> {
          Tenure client = context.getBean(Tenure.class);
          until(client::isConnected);
          context.stop();
          assertThat(client.isConnected()).isFalse();
          // A client that had only lost its connection would be back within 250 ms.
          var reconnect =
              new FutureTask<>(() -> {
                until(client::isConnected);
                return true;
              });
          new Thread(reconnect).start();
          assertThatThrownBy(() -> reconnect.get(1, TimeUnit.SECONDS))
              .isInstanceOf(TimeoutException.class);
          lockAndUnlock(obtain(context, "stopped"));
          assertThat(client.isConnected()).isTrue();
          context.start();
          context.stop();
          assertThat(client.isConnected()).isFalse();
          context.start();
          until(client::isConnected);
        });
  }

  @Test
  void stopKeepsTheConnectionOfAHolder() {
    application()
        .run(context -> {
          Tenure client = context.getBean(Tenure.class);
          try (var lease = client.lock("kept")) {
            context.stop();
            assertThat(client.isConnected()).isTrue();
          }
          assertThat(isFree("kept")).isTrue();
        });
  }
}
