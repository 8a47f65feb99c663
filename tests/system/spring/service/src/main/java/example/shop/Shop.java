package example.shop;

import java.time.Instant;
import java.util.concurrent.locks.Lock;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A service with ShedLock and a LockRegistry. Its package also runs without Tenure's jars. */
@SpringBootApplication
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "${shop.limit:10m}")
@RestController
public class Shop {
  private final LockRegistry locks;
  private final Sections sections;

  Shop(LockRegistry locks, Sections sections) {
    this.locks = locks;
    this.sections = sections;
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Shop.class, arguments);
  }

  @GetMapping("/order")
  @Scheduled(cron = "${shop.orders:-}")
  public void order() {
    Lock lock = locks.obtain("order");
    lock.lock();
    try {
      sections.run("order", "");
    } finally {
      lock.unlock();
    }
  }

  /** Renews on another thread, as a watchdog does. */
  @GetMapping("/renew")
  public void renew() {
    ((RenewableLockRegistry) locks).renewLock("order");
  }

  @Scheduled(cron = "${shop.ticks:*/2 * * * * *}")
  @SchedulerLock(name = "tick", lockAtLeastFor = "1900ms")
  public void tick() {
    sections.run("tick", Long.toString(Instant.now().getEpochSecond() / 2));
  }
}
