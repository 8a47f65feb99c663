package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.test.util.ReflectionTestUtils;
import tenure.testing.TenureExtension;

/** Applications with the starter, on the server of {@link TenureExtension}. */
final class Applications {
  private static final long WAIT_SECONDS_MAX = 90;

  private Applications() {}

  /** The long times keep a busy machine from causing a loss or an outage. */
  static ApplicationContextRunner application() {
    return withDefaultOutageTimeout().withPropertyValues("tenure.registry.outage-timeout=5m");
  }

  static ApplicationContextRunner withDefaultOutageTimeout() {
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(TenureAutoConfiguration.class))
        .withPropertyValues("tenure.ttl=1m", "tenure.request-timeout=30s");
  }

  static void until(Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(WAIT_SECONDS_MAX);
    while (!condition.call()) {
      assertThat(deadline - System.nanoTime()).as("time left for the condition").isPositive();
      Thread.sleep(10);
    }
  }

  static <T> T onOtherThread(Callable<T> work) throws Exception {
    var task = new FutureTask<>(work);
    new Thread(task).start();
    return task.get(WAIT_SECONDS_MAX, TimeUnit.SECONDS);
  }

  static boolean isFree(String name) throws InterruptedException {
    return TenureExtension.server().client().holder(name).isEmpty();
  }

  static long tokenOf(String name) throws InterruptedException {
    return TenureExtension.server().client().holder(name).orElseThrow().token();
  }

  static String health(ApplicationContext context) {
    return status(context.getBean("tenureHealthIndicator"));
  }

  static String readiness(ApplicationContext context) {
    return status(context.getBean("tenureReadinessHealthIndicator"));
  }

  /** The two versions of Boot have different types with the same methods. */
  private static String status(Object indicator) {
    Object health = Objects.requireNonNull(ReflectionTestUtils.invokeMethod(indicator, "health"));
    return String.valueOf(ReflectionTestUtils.invokeGetterMethod(health, "status"));
  }
}
