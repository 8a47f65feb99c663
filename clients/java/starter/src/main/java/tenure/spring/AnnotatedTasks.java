package tenure.spring;

import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.MethodIntrospector;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import tenure.Health;
import tenure.Task;
import tenure.Tenure;

/** Finds the methods with {@link TenureLeader} or {@link TenureJob}, and starts and stops them. */
final class AnnotatedTasks implements SmartInitializingSingleton, SmartLifecycle {
  /** A bean of this type keeps all tasks from starting. Only {@link WithoutTenure} adds one. */
  record Suppression() {}

  private static final Log LOG = LogFactory.getLog(AnnotatedTasks.class);

  /** The phase in which Boot drains requests, so that jobs finish during the same timeout. */
  private static final int PHASE = SmartLifecycle.DEFAULT_PHASE - 1024;

  private final Tenure client;
  private final ConfigurableListableBeanFactory beans;
  private final TaskParser parser;
  private final Map<String, TaskParser.Definition> definitions = new LinkedHashMap<>();
  private final Map<String, Task> tasks = new ConcurrentHashMap<>();

  /** Is incomplete between a start and its stop. */
  private volatile CompletableFuture<Void> stopRequest = CompletableFuture.completedFuture(null);

  AnnotatedTasks(Tenure client, ConfigurableListableBeanFactory beans, TaskParser parser) {
    this.client = client;
    this.beans = beans;
    this.parser = parser;
  }

  /** Looks at types and not at instances, so that it also finds the methods of lazy beans. */
  @Override
  public void afterSingletonsInstantiated() {
    for (String bean : beans.getBeanNamesForType(Object.class)) {
      Class<?> type = AutoProxyUtils.determineTargetClass(beans, bean);
      if (type == null || ScopedProxyUtils.isScopedTarget(bean)) {
        continue;
      }
      ReflectionUtils.MethodFilter isAnnotated = TaskParser::isAnnotated;
      for (Method method : MethodIntrospector.selectMethods(type, isAnnotated)) {
        try {
          parser.parse(new BeanMethod(beans, bean, method)).ifPresent(this::define);
        } catch (IllegalArgumentException | IllegalStateException e) {
          throw invalid(method, e);
        }
      }
    }
  }

  private void define(TaskParser.Definition definition) {
    TaskParser.Definition other = definitions.putIfAbsent(definition.name(), definition);
    if (other != null) {
      throw new IllegalArgumentException(
          ClassUtils.getQualifiedMethodName(other.method()) + " also has the name " + other.name());
    }
  }

  private static IllegalStateException invalid(Method method, RuntimeException cause) {
    String place = ClassUtils.getQualifiedMethodName(method);
    return new IllegalStateException(
        "Tenure cannot run " + place + ": " + cause.getMessage(), cause);
  }

  Map<String, Health> health() {
    Map<String, Health> health = new HashMap<>();
    tasks.forEach((name, task) -> health.put(name, task.health()));
    return health;
  }

  /** Describes each task that will not run again. */
  List<String> failures() {
    return describe(task -> task.internals().failure());
  }

  /** Describes each task that the cluster refuses. */
  List<String> refusals() {
    return describe(task -> task.internals().refusal());
  }

  private List<String> describe(Function<Task, @Nullable String> problem) {
    return tasks.values().stream().map(problem).filter(Objects::nonNull).toList();
  }

  @Override
  public void start() {
    boolean isSuppressed = beans.getBeanNamesForType(Suppression.class).length > 0;
    if (definitions.isEmpty() || isSuppressed || isRunning()) {
      return;
    }
    if (!new Internals(client).isReal()) {
      LOG.warn("the bean Tenure is a mock, so these do not start: " + definitions.keySet());
      return;
    }
    for (TaskParser.Definition definition : definitions.values()) {
      try {
        tasks.put(definition.name(), definition.start().apply(client));
      } catch (IllegalArgumentException e) {
        throw invalid(definition.method(), e);
      }
    }
    stopRequest = new CompletableFuture<>();
    // The client's threads are daemons, so an application without a web server would exit.
    var keepAlive = new Thread(stopRequest::join, "tenure-keep-alive");
    keepAlive.setDaemon(false);
    keepAlive.start();
  }

  @Override
  public void stop() {
    stopAll().join();
  }

  @Override
  public void stop(Runnable stopped) {
    var _ = stopAll().thenRun(stopped);
  }

  private CompletableFuture<Void> stopAll() {
    stopRequest.complete(null);
    tasks.values().forEach(Task::stop);
    var ends = tasks.values().stream().map(Task::done).toArray(CompletableFuture<?>[]::new);
    // The client has logged each failure.
    return CompletableFuture.allOf(ends).exceptionally(failure -> null);
  }

  @Override
  public boolean isRunning() {
    return !stopRequest.isDone();
  }

  @Override
  public int getPhase() {
    return PHASE;
  }
}
