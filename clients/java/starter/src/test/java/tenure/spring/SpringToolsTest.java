package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.readiness;

import io.micrometer.common.KeyValue;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.mockito.Mockito;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.annotation.ReflectiveRuntimeHintsRegistrar;
import org.springframework.aot.hint.predicate.RuntimeHintsPredicates;
import tenure.Run;
import tenure.ScheduledRun;
import tenure.Tenure;
import tenure.Term;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

@ExtendWith(TenureExtension.class)
class SpringToolsTest {
  static class Annotated {
    @TenureLeader("hinted")
    void lead(Term term) {}

    @TenureJob(name = "hinted-job", cron = "@yearly", zone = "UTC")
    void job() {}
  }

  @Test
  void nativeImageMayCallTheAnnotatedMethods() {
    var hints = new RuntimeHints();
    // Spring's build step applies this to the class of each bean.
    new ReflectiveRuntimeHintsRegistrar().registerRuntimeHints(hints, Annotated.class);
    assertThat(RuntimeHintsPredicates.reflection().onType(Annotated.class)).accepts(hints);
    assertThat(hints.reflection().getTypeHint(Annotated.class).methods().map(it -> it.getName()))
        .contains("lead", "job");
  }

  record Recorder(List<Observation.Context> stopped)
      implements ObservationHandler<Observation.Context> {
    @Override
    public void onStop(Observation.Context context) {
      stopped.add(context);
    }

    @Override
    public boolean supportsContext(Observation.Context context) {
      return true;
    }
  }

  record ObservedJob(ObservationRegistry registry, Tenure client) {
    @TenureJob(name = "observed", cron = "@yearly", zone = "UTC")
    void report() throws InterruptedException {
      assertThat(registry.getCurrentObservation()).isNotNull();
      client.lock("observed-inner").close();
    }
  }

  @Test
  void jobsAndWaitsAreObserved(TestServer server) {
    var recorder = new Recorder(new CopyOnWriteArrayList<>());
    var registry = ObservationRegistry.create();
    registry.observationConfig().observationHandler(recorder);
    application()
        .withBean(ObservationRegistry.class, () -> registry)
        .withBean(ObservedJob.class)
        .run(context -> {
          assertThat(server.fire("observed").state()).isEqualTo("succeeded");
          Lock lock = LockRegistryTest.obtain(context, "observed-lock");
          try (var held = server.client().lock("observed-lock")) {
            assertThat(lock.tryLock()).isFalse();
          }
          Duration limit = Duration.ofMinutes(1);
          LockProviderTest.lock(context, "observed", limit, Duration.ZERO).orElseThrow().unlock();
        });
    List<Observation.Context> all = recorder.stopped();
    assertThat(
            all.stream()
                .map(it -> it.getName() + " " + it.getLowCardinalityKeyValue("outcome").getValue()))
        .containsExactly(
            "tenure.lock.wait acquired",
            "tasks.scheduled.execution SUCCESS",
            "tenure.lock.wait held",
            "tenure.lock.wait acquired");
    assertThat(all.get(0).getParentObservation().getContextView()).isSameAs(all.get(1));
    assertThat(all.get(1).getLowCardinalityKeyValues())
        .contains(KeyValue.of("code.function", "report"));
  }

  @Test
  void failingHandlerLeaksNoLease() {
    var registry = ObservationRegistry.create();
    // Adding to this list throws.
    registry.observationConfig().observationHandler(new Recorder(List.of()));
    application()
        .withBean(ObservationRegistry.class, () -> registry)
        .run(context -> {
          assertThatThrownBy(() -> context.getBean(Tenure.class).lock("handler"))
              .isInstanceOf(UnsupportedOperationException.class);
          assertThat(Applications.isFree("handler")).isTrue();
        });
  }

  @Test
  void mockedClientStartsNoTask() {
    application()
        .withBean(Tenure.class, () -> Mockito.mock(Tenure.class))
        .withBean(Annotated.class)
        .run(context -> {
          assertThat(context).hasNotFailed();
          assertThat(health(context)).isEqualTo("UP");
          assertThat(readiness(context)).isEqualTo("UP");
        });
  }

  @Test
  void unitTestBuildsATermAndARun() {
    var loss = new CompletableFuture<Void>();
    Term term = Term.forTest("relay", 7, loss);
    ScheduledRun run = Run.forTest("report", 8, "night", Instant.EPOCH, loss);
    assertThat(List.of(term.name(), term.token(), run.key(), run.scheduledAt()))
        .containsExactly("relay", 7L, "night", Instant.EPOCH);
    assertThat(Run.forTest("migrate", 9, "v2", loss).key()).isEqualTo("v2");
    assertThat(term.isHeld() && !run.isCancelled()).isTrue();
    loss.complete(null);
    term.awaitCancellation();
    assertThat(term.isCancelled() && !run.isHeld()).isTrue();
    assertThat(run.ended()).isDone();
  }
}
