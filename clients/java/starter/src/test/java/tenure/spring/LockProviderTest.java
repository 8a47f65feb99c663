package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.isFree;
import static tenure.spring.Applications.tokenOf;
import static tenure.spring.Applications.until;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import tenure.UnavailableException;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

@ExtendWith({TenureExtension.class, OutputCaptureExtension.class})
class LockProviderTest {
  private static final Duration LONG = Duration.ofMinutes(10);

  static Optional<SimpleLock> lock(
      ApplicationContext context, String name, Duration atMost, Duration atLeast) {
    return context
        .getBean(LockProvider.class)
        .lock(new LockConfiguration(Instant.now(), name, atMost, atLeast));
  }

  @Test
  void jobReadsItsTokenAndTakesALockOfItsOwnName() {
    application()
        .withPropertyValues("tenure.prefix=shop/")
        .run(context -> {
          SimpleLock job = lock(context, "own", LONG, Duration.ZERO).orElseThrow();
          assertThat(lock(context, "own", LONG, Duration.ZERO)).isEmpty();
          Lock inner = LockRegistryTest.obtain(context, "own");
          assertThat(inner.tryLock()).isTrue();
          assertThat(Fencing.token()).isEqualTo(tokenOf("shop/own"));
          inner.unlock();
          assertThat(Fencing.token()).isEqualTo(tokenOf("shop/shedlock/own"));
          job.unlock();
          assertThatThrownBy(() -> Fencing.token("own")).isInstanceOf(IllegalStateException.class);
          lock(context, "own", LONG, Duration.ZERO).orElseThrow().unlock();
        });
  }

  @Test
  void lockAtLeastForIsACooldown() {
    application()
        .run(context -> {
          SimpleLock job = lock(context, "least", LONG, Duration.ZERO).orElseThrow();
          job.extend(LONG, LONG).orElseThrow().unlock();
          assertThat(isFree("shedlock/least")).isTrue();
          assertThat(lock(context, "least", LONG, Duration.ZERO)).isEmpty();
        });
  }

  @Test
  void hungJobLosesItsLockAtTheLimit(CapturedOutput log) {
    application()
        .run(context -> {
          SimpleLock job =
              lock(context, "most", Duration.ofMillis(200), Duration.ZERO).orElseThrow();
          until(() -> isFree("shedlock/most"));
          assertThat(Fencing.isHeld()).isFalse();
          assertThat(job.extend(LONG, Duration.ZERO)).isEmpty();
          job.unlock();
          assertThat(log).contains("shedlock/most: the job outlived its lock");
          // Spring's logging writes to stdout, and the JDK's to stderr.
          until(() -> log.getOut().contains("has reached its limit"));
        });
  }

  @Test
  void onlyALossBeforeTheLimitAffectsTheHealth(TestServer server) {
    application()
        .run(context -> {
          SimpleLock over =
              lock(context, "over", Duration.ofMillis(200), Duration.ZERO).orElseThrow();
          until(() -> isFree("shedlock/over"));
          SimpleLock lost = lock(context, "lost", LONG, Duration.ZERO).orElseThrow();
          server.lose("shedlock/lost");
          until(() -> health(context).equals("DOWN"));
          assertThat(context.getBean(HealthCheck.class).liveness().details().toString())
              .contains("shedlock/lost")
              .doesNotContain("shedlock/over");
          lost.unlock();
          assertThat(health(context)).isEqualTo("UP");
          over.unlock();
        });
  }

  @Test
  void shutdownWaitsForAJobAndForALaterLock() {
    application()
        .run(context -> {
          SimpleLock job = lock(context, "draining", LONG, Duration.ZERO).orElseThrow();
          var isStopped = new AtomicBoolean();
          context.getBean(OpenLocks.class).stop(() -> isStopped.set(true));
          assertThat(isStopped).isFalse();
          Lock later = LockRegistryTest.obtain(context, "later");
          assertThat(later.tryLock()).isTrue();
          job.unlock();
          assertThat(isStopped).isFalse();
          later.unlock();
          until(isStopped::get);
        });
  }

  @Test
  void bridgeNeedsBothLocksAndLeavesNoCooldownAfterARefusal() {
    var isOldHeld = new AtomicBoolean(true);
    SimpleLock oldLock = () -> isOldHeld.set(false);
    LockProvider old =
        configuration -> isOldHeld.getAndSet(true) ? Optional.empty() : Optional.of(oldLock);
    application()
        .withBean(LockProvider.class, () -> old)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> {
          assertThat(lock(context, "bridge", LONG, LONG)).isEmpty();
          oldLock.unlock();
          SimpleLock job = lock(context, "bridge", LONG, LONG).orElseThrow();
          assertThat(Fencing.token()).isEqualTo(tokenOf("shedlock/bridge"));
          assertThat(isOldHeld).isTrue();
          job.unlock();
          assertThat(isOldHeld).isFalse();
          assertThat(lock(context, "bridge", LONG, LONG)).isEmpty();
        });
  }

  @Test
  void bridgeStartsNoJobAfterALoss(TestServer server) {
    var isOldReleased = new AtomicBoolean();
    LockProvider slow =
        configuration -> {
          assertDoesNotThrow(() -> server.client().lock("shedlock/slow", LONG)).close();
          return Optional.of(() -> isOldReleased.set(true));
        };
    application()
        .withBean(LockProvider.class, () -> slow)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> {
          assertThatThrownBy(() -> lock(context, "slow", Duration.ofMillis(200), Duration.ZERO))
              .isInstanceOf(UnavailableException.class);
          assertThat(isOldReleased).isTrue();
        });
  }

  static class ExpiredLock implements SimpleLock {
    @Override
    public void unlock() {}

    @Override
    public Optional<SimpleLock> extend(Duration atMost, Duration atLeast) {
      return Optional.empty();
    }
  }

  @Test
  void bridgeIsLostWithItsOldLock() {
    LockProvider old = configuration -> Optional.of(new ExpiredLock());
    application()
        .withBean(LockProvider.class, () -> old)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> {
          SimpleLock job = lock(context, "expired", LONG, Duration.ZERO).orElseThrow();
          assertThat(job.extend(LONG, Duration.ZERO)).isEmpty();
          assertThat(job.extend(LONG, Duration.ZERO)).isEmpty();
          assertThat(Fencing.isHeld()).isFalse();
          job.unlock();
        });
  }

  record EarlyUser(LockProvider provider) implements BeanPostProcessor {}

  @Test
  void providerThatPrecedesTheBridgeFailsTheStart() {
    LockProvider old = configuration -> Optional.empty();
    application()
        .withBean(LockProvider.class, () -> old)
        .withBean(EarlyUser.class)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> assertThat(context).getFailure().hasMessageContaining("created too early"));
  }

  @Test
  void anotherProviderCausesAWarning(CapturedOutput log) {
    LockProvider old = configuration -> Optional.empty();
    application()
        .withBean("jdbc", LockProvider.class, () -> old)
        .run(context -> assertThat(context.getBean(LockProvider.class)).isSameAs(old));
    assertThat(log).contains("[jdbc] disables Tenure's");
  }
}
