package tenure.spring;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import java.lang.reflect.Method;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.scheduling.support.DefaultScheduledTaskObservationConvention;
import org.springframework.scheduling.support.ScheduledTaskObservationContext;
import tenure.RefusedException;
import tenure.internal.work.WaitObserver;

/** Reports jobs and the waits for locks to Micrometer, which makes timers and spans of them. */
final class Observations implements JobObserver, WaitObserver, SmartInitializingSingleton {
  private final Internals internals;
  private final ObjectProvider<ObservationRegistry> registries;
  private volatile ObservationRegistry registry = ObservationRegistry.NOOP;

  Observations(Internals internals, ObjectProvider<ObservationRegistry> registries) {
    this.internals = internals;
    this.registries = registries;
  }

  /** An earlier lookup could create the registry before the post-processor that configures it. */
  @Override
  public void afterSingletonsInstantiated() {
    registry = registries.getIfUnique(() -> ObservationRegistry.NOOP);
    internals.ifReal(client -> client.waitObserver = this);
  }

  /** Uses the name and the tags of {@code @Scheduled}, so that existing dashboards continue. */
  @Override
  public void observe(Object bean, Method method, Call call) throws Exception {
    var context = new ScheduledTaskObservationContext(bean, method);
    var convention = new DefaultScheduledTaskObservationConvention();
    Observation.CheckedRunnable<Exception> work =
        () -> {
          call.run();
          context.setComplete(true);
        };
    Observation.createNotStarted(null, convention, () -> context, registry).observeChecked(work);
  }

  @Override
  public Wait begin(String name) {
    Observation wait =
        Observation.createNotStarted("tenure.lock.wait", registry)
            .lowCardinalityKeyValue("outcome", "unknown")
            .highCardinalityKeyValue("tenure.lease", name)
            .start();
    return error -> end(wait, error);
  }

  private static void end(Observation wait, @Nullable Throwable error) {
    String outcome = "acquired";
    if (error instanceof RefusedException refusal && refusal.isHeld()) {
      outcome = "held";
    } else if (error != null) {
      outcome = "failed";
      wait.error(error);
    }
    wait.lowCardinalityKeyValue("outcome", outcome).stop();
  }
}
