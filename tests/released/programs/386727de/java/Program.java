// A program written against the Java client of release 386727de. Never change it.
// It needs `java -ea`.

import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import tenure.*;
import tenure.testing.FiredRun;
import tenure.testing.TestServer;

public final class Program {
  private static final Duration TTL = Duration.ofMinutes(2);
  private static final Duration HOUR = Duration.ofHours(1);
  private static final Duration MARGIN = Duration.ofSeconds(1);
  private static final Duration MOMENT = Duration.ofMillis(1);
  private static final ZoneId UTC = ZoneId.of("UTC");

  public static void main(String[] arguments) throws Exception {
    try (Tenure client = Tenure.builder().holder("h").ttl(TTL).requestTimeout(TTL).connect()) {
      assert client.isConnected() && client.namespace().equals("default");
      locks(client);
      leads(client);
      runsOnce(client);
    }
    connectsWithoutVariables();
    try (TestServer server = TestServer.start()) {
      losesLock(server);
      firedJobIsRetried(server);
    }
    System.out.println("passed");
  }

  private static void locks(Tenure client) throws Exception {
    LockOptions options = LockOptions.defaults().ttl(TTL).holder("a").value("1").timeout(TTL);
    long first;
    try (Lease lease = client.lock("db", options.limit(HOUR))) {
      first = lease.token();
      assert lease.name().equals("db") && lease.holder().equals("a") && lease.ttl().equals(TTL);
      assert lease.isHeld() && !lease.remaining().isZero() && lease.setLimit(HOUR);
      lease.setValue("2");
      assert client.holder("db").orElseThrow().equals(new Holder("a", first, "2"));
      assert client.tryLock("db").isEmpty();
      assert thrown(RefusedException.class, () -> client.lock("db", MOMENT)).isHeld();
    }
    Lease second = client.tryLock("db", LockOptions.defaults()).orElseThrow();
    assert second.token() > first;
    second.release(HOUR);
    assert client.holder("db").isEmpty();
    assert thrown(RefusedException.class, () -> client.lock("db")).code().equals("cooldown");
    thrown(IllegalArgumentException.class, () -> client.lock(""));
  }

  private static void leads(Tenure client) throws Exception {
    LeadOptions options = LeadOptions.defaults().ttl(TTL).holder("a").value("1").stopMargin(MARGIN);
    AtomicInteger count = new AtomicInteger();
    BlockingQueue<Term> terms = new LinkedBlockingQueue<>();
    Work<Term> work =
        term -> {
          if (count.incrementAndGet() == 1) {
            throw new IllegalStateException();
          }
          terms.add(term);
          term.awaitCancellation();
        };
    try (Task task = client.lead("e", options.restartAfter(MOMENT), work)) {
      Term term = terms.take();
      assert term.name().equals("e") && term.isHeld() && !term.isCancelled();
      assert client.holder("e").orElseThrow().equals(new Holder("a", term.token(), "1"));
      Health health = task.health();
      assert health.healthy() && health.leading() && health.connected();
      task.stop();
      task.await();
      assert term.isCancelled();
    }
  }

  private static void runsOnce(Tenure client) throws Exception {
    JobOptions options = JobOptions.defaults().ttl(TTL).holder("a").stopMargin(MARGIN).timeout(TTL);
    thrown(
        CancelledException.class,
        () -> client.onceFor("migrate", "v1", options.maxTime(MOMENT), Run::awaitCancellation));
    Work<Run> work =
        run -> {
          assert run.key().equals("v1") && run.scheduledAt().isEmpty();
        };
    assert client.onceFor("migrate", "v1", options.remember(HOUR), work).ran();
    assert client.onceFor("migrate", "v1", work).equals(new JobResult(false, "a"));

    Work<Run> failing =
        run -> {
          throw new IllegalStateException();
        };
    JobOptions atMostOnce = options.atMostOnce(true);
    Callable<JobResult> mail = () -> client.onceFor("mail", "v1", atMostOnce, failing);
    assert thrown(ExecutionException.class, mail).getCause() instanceof IllegalStateException;
    assert !mail.call().ran();
  }

  private static void connectsWithoutVariables() throws Exception {
    Tenure client =
        Tenure.builder()
            .environment(Map.of())
            .endpoints(List.of(System.getenv("TENURE_ENDPOINTS")))
            .ca(Path.of(System.getenv("TENURE_CA")))
            .token(System.getenv("TENURE_CREDENTIAL"))
            .namespace("prod")
            .open();
    assert client.namespace().equals("prod");
    client.lock("db", TTL).releaseAsync().get();
    client.close();
    thrown(ClosedException.class, () -> client.lock("db"));
  }

  private static void losesLock(TestServer server) throws Exception {
    server.stop();
    server.resume();
    try (Tenure client = server.builder().ttl(TTL).open();
        Lease lease = client.lock("a")) {
      server.lose(server.namespace(), "a");
      lease.ended().get();
      assert !lease.isHeld();
    }
  }

  /** The first attempt fails. The second one finishes during a shutdown. */
  private static void firedJobIsRetried(TestServer server) throws Exception {
    JobOptions options = JobOptions.defaults().ttl(TTL).attempts(2).retryAfter(MOMENT);
    options = options.catchUp(HOUR).finishWithin(TTL).reportMessages(true);
    AtomicInteger count = new AtomicInteger();
    BlockingQueue<String> keys = new LinkedBlockingQueue<>();
    CountDownLatch stopped = new CountDownLatch(1);
    Work<Run> work =
        run -> {
          if (count.incrementAndGet() == 1) {
            throw new IllegalStateException("no disk");
          }
          keys.add(run.key());
          stopped.await();
          Thread.sleep(50);
          keys.add("finished");
        };
    Task task = server.client().schedule("report", "@yearly", UTC, options, work);
    FiredRun first = server.fire("report");
    assert first.state().equals("failed");
    assert first.reason().endsWith("IllegalStateException: no disk");
    assert keys.take().equals(first.key());
    task.stop();
    stopped.countDown();
    task.done().get();
    assert "finished".equals(keys.poll());
  }

  private static <T extends Exception> T thrown(Class<T> type, Callable<?> call) {
    try {
      call.call();
    } catch (Exception e) {
      if (type.isInstance(e)) {
        return type.cast(e);
      }
      throw new AssertionError(e);
    }
    throw new AssertionError("no " + type);
  }
}
