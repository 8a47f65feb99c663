package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.ClassOrderer;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestClassOrder;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;
import tenure.Term;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

/** Two cached contexts have the same leader and job, and three classes use them in turn. */
@TestClassOrder(ClassOrderer.OrderAnnotation.class)
class CachedContextTest {
  static class Tasks {
    final AtomicInteger runs = new AtomicInteger();
    volatile boolean isLeading;

    @TenureLeader("cached-leader")
    void lead(Term term) {
      isLeading = true;
      term.awaitCancellation();
      isLeading = false;
    }

    @TenureJob(name = "cached-job", cron = "@yearly", zone = "UTC")
    void job() {
      runs.incrementAndGet();
    }
  }

  @ExtendWith(TenureExtension.class)
  abstract static class Base {
    @Test
    void ownContextDoesTheWork(@Autowired Tasks tasks, TestServer server) throws Exception {
      Applications.until(() -> tasks.isLeading);
      int before = tasks.runs.get();
      server.fire("cached-job");
      assertThat(tasks.runs).hasValue(before + 1);
    }
  }

  @Nested
  @Order(1)
  @SpringBootTest(classes = {TenureAutoConfiguration.class, Tasks.class})
  class First extends Base {}

  @Nested
  @Order(2)
  @SpringBootTest(
      classes = {TenureAutoConfiguration.class, Tasks.class},
      properties = "other=true")
  @DirtiesContext
  class Second extends Base {}

  @Nested
  @Order(3)
  @SpringBootTest(classes = {TenureAutoConfiguration.class, Tasks.class})
  @DirtiesContext
  class FirstAgain extends Base {}
}
