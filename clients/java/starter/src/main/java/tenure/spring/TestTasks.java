package tenure.spring;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestExecutionListener;

/**
 * Runs the leaders and jobs of a cached context only during its own test classes. They would
 * otherwise compete with those of the next class. Only Spring's test framework loads this class.
 */
final class TestTasks implements TestExecutionListener {
  /** Work that ignores its interrupt must not hang the test run. */
  private static final long STOP_SECONDS_MAX = 30;

  /** A bean of each context on the test server. Test classes can share it, also in parallel. */
  static final class Users {
    private final ObjectProvider<AnnotatedTasks> tasks;
    private final Set<Class<?>> classes = new HashSet<>();
    private boolean isPaused;

    Users(ObjectProvider<AnnotatedTasks> tasks) {
      this.tasks = tasks;
    }

    synchronized void add(Class<?> test) {
      classes.add(test);
      if (isPaused) {
        isPaused = false;
        tasks.getObject().start();
      }
    }

    synchronized void remove(Class<?> test) throws InterruptedException {
      classes.remove(test);
      AnnotatedTasks running = tasks.getIfAvailable();
      if (classes.isEmpty() && running != null && running.isRunning()) {
        isPaused = true;
        var stopped = new CountDownLatch(1);
        running.stop(stopped::countDown);
        stopped.await(STOP_SECONDS_MAX, TimeUnit.SECONDS);
      }
    }
  }

  @Override
  public void prepareTestInstance(TestContext test) {
    // Spring's own listener has loaded the context by now, if the test has one.
    if (test.hasApplicationContext()) {
      users(test).ifAvailable(users -> users.add(test.getTestClass()));
    }
  }

  @Override
  public void beforeTestMethod(TestContext test) {
    prepareTestInstance(test);
  }

  @Override
  public void afterTestClass(TestContext test) throws InterruptedException {
    Users users = test.hasApplicationContext() ? users(test).getIfAvailable() : null;
    if (users != null) {
      users.remove(test.getTestClass());
    }
  }

  private static ObjectProvider<Users> users(TestContext test) {
    return test.getApplicationContext().getBeanProvider(Users.class);
  }
}
