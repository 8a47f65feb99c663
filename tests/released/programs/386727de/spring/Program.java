// A service written against the Spring Boot starter of release 386727de. Never change it.
// It needs `java -ea`.

package example;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.Lock;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.actuate.health.HealthEndpoint;
import org.springframework.boot.actuate.health.Status;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.integration.support.locks.LockRegistry;
import tenure.Holder;
import tenure.Run;
import tenure.Tenure;
import tenure.Term;
import tenure.spring.Fencing;
import tenure.spring.TenureJob;
import tenure.spring.TenureLeader;

@EnableAutoConfiguration
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
public class Program {
  private static final BlockingQueue<Term> terms = new LinkedBlockingQueue<>();
  private static final BlockingQueue<Run> runs = new LinkedBlockingQueue<>();

  @TenureLeader(value = "relay", proclaim = "1", ttl = "3m", stopMargin = "1s", restartAfter = "2s")
  public void relay(Term term) {
    assert Fencing.isHeld() && Fencing.token() == term.token();
    terms.add(term);
    term.awaitCancellation();
  }

  @TenureLeader("idle")
  public void idle() throws InterruptedException {
    Thread.sleep(Long.MAX_VALUE);
  }

  @TenureJob(
      name = "report",
      cron = "${shop.cron}",
      zone = "UTC",
      attempts = "3",
      retryAfter = "1s",
      maxTime = "1h",
      catchUp = "1h",
      finishWithin = "10s",
      ttl = "3m",
      stopMargin = "1s",
      atMostOnce = "false",
      reportMessages = "true")
  public void report(Run run) {
    assert Fencing.token("report") == run.token();
    runs.add(run);
  }

  @TenureJob(name = "disabled", cron = "-", zone = "UTC")
  public void disabled() {}

  @SchedulerLock(name = "tick")
  public void tick(Tenure client) throws InterruptedException {
    assert client.holder("shop/shedlock/tick").orElseThrow().token() == Fencing.token();
  }

  public static void main(String[] arguments) throws Exception {
    // After this failed run, the schedule catches up instead of waiting for the next minute.
    String failing = "$TENURE_BIN run -n prod shop/report --cron '* * * * *' --zone UTC -- false";
    assert new ProcessBuilder("sh", "-c", failing).start().waitFor() == 1;

    Term term;
    try (var context = SpringApplication.run(Program.class)) {
      Tenure client = context.getBean(Tenure.class);
      assert client.namespace().equals("prod");
      term = terms.take();
      Holder leader = client.holder("shop/relay").orElseThrow();
      assert leader.equals(new Holder("replica", term.token(), "1"));

      Run run = runs.take();
      assert run.scheduledAt().orElseThrow().toString().equals(run.key() + ":00Z");

      context.getBean(Program.class).tick(client);

      // Replicas of two versions exclude each other only if their leases have the same names.
      Lock lock = context.getBean(LockRegistry.class).obtain("order");
      lock.lock();
      assert client.holder("shop/order").orElseThrow().token() == Fencing.token();
      lock.unlock();

      HealthEndpoint health = context.getBean(HealthEndpoint.class);
      assert health.healthForPath("liveness", "tenure").getStatus().equals(Status.UP);
    }
    assert term.isCancelled();
    System.out.println("passed");
  }
}
