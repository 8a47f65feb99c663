package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.isFree;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import net.javacrumbs.shedlock.util.TrackingLockProviderWrapper;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.context.support.PropertySourcesPlaceholderConfigurer;
import tenure.RefusedException;
import tenure.Tenure;
import tenure.testing.TenureExtension;

/** Boot 3.5 runs these with ShedLock 6, which refuses two providers, and Boot 4 with ShedLock 7. */
@ExtendWith({TenureExtension.class, OutputCaptureExtension.class})
class WrappedProviderTest {
  /** The least that KeepAliveLockProvider accepts. It extends after half of that. */
  private static final Duration AT_MOST = Duration.ofSeconds(30);

  @EnableSchedulerLock(defaultLockAtMostFor = "30s")
  static class Ticks {
    @SchedulerLock(name = "wrapped")
    public void tick(Runnable work) {
      work.run();
    }
  }

  static class KeepAlive {
    @Bean
    LockProvider keepAlive(ExtensibleLockProvider provider) {
      return new KeepAliveLockProvider(provider, Executors.newSingleThreadScheduledExecutor());
    }
  }

  record User(LockProvider provider, List<LockProvider> all) {}

  @Test
  void applicationWrapsOurProvider(CapturedOutput log) {
    application()
        .withUserConfiguration(KeepAlive.class, Ticks.class, User.class)
        .run(context -> {
          assertThat(context.getBean(User.class).provider())
              .isInstanceOf(KeepAliveLockProvider.class);
          List<Boolean> runs = new CopyOnWriteArrayList<>();
          context.getBean(Ticks.class).tick(() -> runs.add(Fencing.isHeld()));
          assertThat(runs).containsExactly(true);
        });
    assertThat(log).doesNotContain("disables Tenure's");
  }

  static class Outermost {
    @Bean
    @Primary
    LockProvider outermost(LockProvider keepAlive) {
      return new TrackingLockProviderWrapper(keepAlive);
    }
  }

  @Test
  void twoWrappersEndAtOurProvider() {
    application()
        .withUserConfiguration(KeepAlive.class, Outermost.class)
        .run(context -> {
          SimpleLock job =
              LockProviderTest.lock(context, "twice", AT_MOST, Duration.ZERO).orElseThrow();
          assertThat(isFree("shedlock/twice")).isFalse();
          job.unlock();
        });
  }

  /** Grants every lock, and records the calls. */
  static class OldStore implements ExtensibleLockProvider, SimpleLock {
    final List<String> calls = new CopyOnWriteArrayList<>();

    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
      calls.add("lock");
      return Optional.of(this);
    }

    @Override
    public void unlock() {
      calls.add("unlock");
    }

    @Override
    public Optional<SimpleLock> extend(Duration atMost, Duration atLeast) {
      calls.add("extend");
      return Optional.of(this);
    }
  }

  @Test
  void ownProviderStillGetsAllTicks() {
    application()
        .withUserConfiguration(OldStore.class, Ticks.class, User.class)
        .run(context -> {
          OldStore old = context.getBean(OldStore.class);
          assertThat(context.getBean(User.class).all()).containsExactly(old);
          context.getBean(Ticks.class).tick(() -> assertThat(Fencing.isHeld()).isFalse());
          assertThat(old.calls).containsExactly("lock", "unlock");
        });
  }

  @Test
  void childContextUsesTheProviderOfItsParent() {
    var old = new OldStore();
    new ApplicationContextRunner()
        .withBean(OldStore.class, () -> old)
        .run(parent ->
            application()
                .withParent(parent)
                .withUserConfiguration(Ticks.class)
                .run(child -> child.getBean(Ticks.class).tick(() -> {})));
    assertThat(old.calls).containsExactly("lock", "unlock");
  }

  record ExtensibleUser(ExtensibleLockProvider provider) {}

  /** The old bean's declared type does not fit, and ours must not take its place. */
  @Test
  void nothingBypassesTheBridge() {
    for (Class<?> user : List.of(ExtensibleUser.class, KeepAlive.class)) {
      application()
          .withUserConfiguration(user)
          .withBean(
              "old",
              LockProvider.class,
              () -> configuration -> Optional.empty(),
              it -> it.setLazyInit(true))
          .withPropertyValues("tenure.bridge.shedlock=true")
          .run(context ->
              assertThat(context).getFailure().hasMessageContaining("ExtensibleLockProvider"));
    }
  }

  static class Disabled {
    @SchedulerLock(name = "${unset}")
    public void tick() {}
  }

  @Test
  void unresolvedNameOfADisabledJobDoesNotFailTheStart() {
    application()
        .withBean(PropertySourcesPlaceholderConfigurer.class)
        .withBean(Disabled.class)
        .run(context -> assertThat(context).hasNotFailed());
  }

  @Test
  void bridgeGoesInsideAWrapperBean() {
    var old = new OldStore();
    application()
        .withBean("old", ExtensibleLockProvider.class, () -> old)
        .withUserConfiguration(KeepAlive.class)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> {
          assertThat(context.getBean("keepAlive")).isInstanceOf(KeepAliveLockProvider.class);
          var configuration =
              new LockConfiguration(Instant.now(), "inside", AT_MOST, Duration.ZERO);
          SimpleLock job =
              context.getBean("keepAlive", LockProvider.class).lock(configuration).orElseThrow();
          assertThat(isFree("shedlock/inside")).isFalse();
          job.unlock();
          assertThat(old.calls).containsExactly("lock", "unlock");
        });
  }

  @Test
  @Tag("slow")
  void bridgeKeepsOurLockAliveWithTheOldOne(Tenure client) {
    var old = new OldStore();
    var scheduler = Executors.newSingleThreadScheduledExecutor();
    application()
        .withBean(LockProvider.class, () -> new KeepAliveLockProvider(old, scheduler))
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> {
          SimpleLock job =
              LockProviderTest.lock(context, "alive", AT_MOST, Duration.ZERO).orElseThrow();
          assertThatThrownBy(() -> client.lock("shedlock/alive", AT_MOST.plusSeconds(2)))
              .isInstanceOf(RefusedException.class);
          job.unlock();
          assertThat(old.calls).startsWith("lock").endsWith("unlock");
        });
    scheduler.shutdownNow();
  }

  /** The bridge would compete with the provider inside the wrapper, and skip every tick. */
  @Test
  void bridgeWithoutAnOldStoreFailsTheStart() {
    application()
        .withUserConfiguration(KeepAlive.class)
        .withPropertyValues("tenure.bridge.shedlock=true")
        .run(context -> assertThat(context).getFailure().hasMessageContaining("for the old store"));
  }
}
