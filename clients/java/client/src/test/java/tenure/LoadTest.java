package tenure;

import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

/** The client in a program that exhausts threads, queues or names. */
@ExtendWith(TenureExtension.class)
@Timeout(120)
final class LoadTest {
  private static final int WORKERS = 50;
  private static final int WAITERS = 5_000;

  @Test
  void fullCommonPoolCostsNoLeaseAtAReconnect(TestServer server) throws Exception {
    int threads = ForkJoinPool.getCommonPoolParallelism();
    CountDownLatch full = new CountDownLatch(threads);
    CountDownLatch end = new CountDownLatch(1);
    try (Relay relay = new Relay(server);
        Tenure client = Steps.patient(server).endpoints(relay.endpoints()).open();
        Lease lease = client.lock("load/pool")) {
      // The surplus occupies any spare threads of the pool.
      for (int count = 0; count < threads + 256; count++) {
        ForkJoinPool.commonPool()
            .execute(
                new FutureTask<>(() -> {
                  full.countDown();
                  return end.await(5, TimeUnit.MINUTES);
                }));
      }
      full.await();
      relay.cut();
      Steps.awaitExtends(lease);
    } finally {
      end.countDown();
    }
  }

  @Test
  @Tag("exclusive")
  void waitersForOneKeyDelayNoFreeLock(TestServer server) throws Exception {
    try (Tenure client = Steps.patient(server).open()) {
      cycle(client, "load/warm", 5_000);
      Lease hot = client.lock("load/hot");
      CountDownLatch start = new CountDownLatch(1);
      CountDownLatch calling = new CountDownLatch(WAITERS);
      List<FutureTask<Lease>> waiters = new ArrayList<>();
      for (int count = 0; count < WAITERS; count++) {
        waiters.add(
            Steps.inThread(() -> {
              start.await();
              calling.countDown();
              return client.lock(hot.name());
            }));
      }
      start.countDown();
      long slowest = 0;
      int locksAfterTheBurst = 0;
      while (locksAfterTheBurst < 100) {
        long began = System.nanoTime();
        Lease free = client.lock("load/free");
        slowest = Math.max(slowest, (System.nanoTime() - began) / 1_000_000);
        free.release();
        locksAfterTheBurst += calling.getCount() == 0 ? 1 : 0;
      }
      System.out.println("the slowest free lock took " + slowest + " ms");
      for (FutureTask<Lease> waiter : waiters) {
        assertTrue(waiter.cancel(true), "a waiter has stopped waiting");
      }
      hot.release();
      assertTrue(slowest < 1_000);
    }
  }

  /** For a million keys, pass {@code -Dtenure.keys=1000000}. */
  @Test
  @Timeout(1_800)
  void differentKeysLeaveNoMemoryBehind(TestServer server) throws Exception {
    int keys = Integer.getInteger("tenure.keys", 1_000);
    try (Tenure client = Steps.patient(server).ttl(Duration.ofSeconds(30)).open()) {
      client.lock("load/first").release();
      long before = usedHeap();
      List<WeakReference<String>> names = cycle(client, "load/key", keys);
      assertTimeoutPreemptively(
          Duration.ofMinutes(2), () -> Steps.eventually(() -> areCollected(names)));
      long growth = usedHeap() - before;
      System.out.println(keys + " keys left " + growth + " bytes");
      assertTrue(growth < 8_000_000);
    }
  }

  /** Locks and releases different keys. Returns the last name of each worker. */
  private static List<WeakReference<String>> cycle(Tenure client, String prefix, int keys)
      throws Exception {
    List<FutureTask<WeakReference<String>>> workers = new ArrayList<>();
    for (int worker = 0; worker < WORKERS; worker++) {
      String own = prefix + "/" + worker + "/";
      workers.add(
          Steps.inThread(() -> {
            String name = "";
            for (int key = 0; key < keys / WORKERS; key++) {
              try (Lease lease = client.lock(own + key, Duration.ofHours(1))) {
                name = lease.name();
              }
            }
            return new WeakReference<>(name);
          }));
    }
    List<WeakReference<String>> names = new ArrayList<>();
    for (FutureTask<WeakReference<String>> worker : workers) {
      names.add(worker.get());
    }
    return names;
  }

  private static boolean areCollected(List<WeakReference<String>> names) {
    System.gc();
    return names.stream().allMatch(name -> name.get() == null);
  }

  private static long usedHeap() {
    System.gc();
    return Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory();
  }
}
