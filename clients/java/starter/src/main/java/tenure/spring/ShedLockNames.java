package tenure.spring;

import java.lang.reflect.Method;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;

/**
 * Asks the cluster at the start whether it allows the name of each {@code @SchedulerLock}. A wrong
 * prefix then stops the rollout, and does not wait for the first tick.
 */
final class ShedLockNames implements SmartLifecycle {
  private static final String ANNOTATION =
      "net.javacrumbs.shedlock.spring.annotation.SchedulerLock";

  private final Internals internals;
  private final LeaseNames names;
  private final ConfigurableListableBeanFactory beans;
  private final BridgeInstaller<?> providers;
  private volatile boolean isRunning;

  ShedLockNames(
      Internals internals,
      LeaseNames names,
      ConfigurableListableBeanFactory beans,
      BridgeInstaller<?> providers) {
    this.internals = internals;
    this.names = names;
    this.beans = beans;
    this.providers = providers;
  }

  @Override
  public void start() {
    isRunning = true;
    if (providers.usesTenure()) {
      for (String name : declaredNames()) {
        internals.ifReal(client -> client.leases.checkName(names.ofShedLock(name)));
      }
    }
  }

  private Set<String> declaredNames() {
    Set<String> declared = new HashSet<>();
    MethodIntrospector.MetadataLookup<String> lookup =
        method -> annotation(method).getValue("name", String.class).orElse(null);
    for (String bean : beans.getBeanNamesForType(Object.class)) {
      Class<?> type = AutoProxyUtils.determineTargetClass(beans, bean);
      if (type != null) {
        for (String name : MethodIntrospector.selectMethods(type, lookup).values()) {
          declared.add(resolve(name));
        }
      }
    }
    // Only ShedLock can evaluate an expression.
    declared.removeIf(name -> name.isEmpty() || name.contains("#{") || name.contains("${"));
    return declared;
  }

  private String resolve(String name) {
    try {
      return Objects.toString(beans.resolveEmbeddedValue(name), "");
    } catch (IllegalArgumentException unresolved) {
      return ""; // The job may be disabled in this profile.
    }
  }

  private static MergedAnnotation<?> annotation(Method method) {
    return MergedAnnotations.from(method).get(ANNOTATION);
  }

  @Override
  public void stop() {
    isRunning = false;
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  /** Starts before the web server, which answers the readiness probe. */
  @Override
  public int getPhase() {
    return 0;
  }
}
