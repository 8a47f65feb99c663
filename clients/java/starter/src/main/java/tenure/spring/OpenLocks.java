package tenure.spring;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.context.SmartLifecycle;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;
import org.springframework.scheduling.concurrent.ExecutorConfigurationSupport;
import tenure.Lease;

/**
 * Tracks the locks of the registry and of ShedLock until they are unlocked. It releases abandoned
 * locks, shows their work to the client's watchdog, and makes a shutdown wait for the work.
 */
final class OpenLocks implements SmartLifecycle, DisposableBean {
  private static final Log LOG = LogFactory.getLog(OpenLocks.class);
  private static final long SWEEP_MS = 500;

  /** The use of one lease by the application. */
  interface Section {
    Lease lease();

    /** Cleans up and returns true if an unlock is no longer expected. Must not block. */
    boolean endIfAbandoned();
  }

  private final Internals internals;

  /** Each future completes at the unlock of its section. */
  private final Map<Section, CompletableFuture<Void>> sections = new ConcurrentHashMap<>();

  private final Set<CompletableFuture<Void>> work = ConcurrentHashMap.newKeySet();
  private final ScheduledExecutorService sweeper = daemon("tenure-open-locks-");

  /** Is separate, because an extend blocks its thread in an outage. */
  private final ScheduledExecutorService scheduler = daemon("tenure-bridge-");

  private volatile boolean isRunning;

  OpenLocks(Internals internals) {
    this.internals = internals;
    var _ = sweeper.scheduleWithFixedDelay(this::sweep, SWEEP_MS, SWEEP_MS, TimeUnit.MILLISECONDS);
  }

  private static ScheduledExecutorService daemon(String name) {
    var threads = new CustomizableThreadFactory(name);
    threads.setDaemon(true);
    return Executors.newSingleThreadScheduledExecutor(threads);
  }

  /** Runs the extends of a bridge's locks, until the context is destroyed. */
  ScheduledExecutorService scheduler() {
    return scheduler;
  }

  /** The section counts as work until its unlock, or until {@code done} completes. */
  void locked(Section section, CompletableFuture<Void> done) {
    var unlocked = new CompletableFuture<Void>();
    sections.put(section, unlocked);
    internals.ifReal(client -> {
      Lease lease = section.lease();
      String title = "the work under the lock \"" + lease.name() + "\"";
      var watch = client.watchdog.watch(title, List.of(lease.internals()));
      var _ = unlocked.runAfterEither(done, watch::end);
    });
  }

  void unlocked(Section section) {
    CompletableFuture<Void> unlocked = sections.remove(section);
    if (unlocked != null) {
      unlocked.complete(null);
    }
  }

  /** A shutdown waits until the caller completes the result. */
  CompletableFuture<Void> beginWork() {
    var done = new CompletableFuture<Void>();
    work.add(done);
    return done;
  }

  private void sweep() {
    work.removeIf(CompletableFuture::isDone);
    for (Section section : List.copyOf(sections.keySet())) {
      if (section.endIfAbandoned()) {
        sections.remove(section);
      }
    }
  }

  @Override
  public void start() {
    isRunning = true;
  }

  @Override
  public void stop() {
    isRunning = false;
  }

  /** Some of Spring's schedulers do not wait, so the DataSource would close under their jobs. */
  @Override
  public void stop(Runnable stopped) {
    stop();
    work.removeIf(CompletableFuture::isDone);
    if (work.isEmpty()) {
      stopped.run();
      return;
    }
    LOG.info("waiting for the work under " + work.size() + " locks");
    // Meanwhile, other threads can take locks.
    var _ =
        CompletableFuture.allOf(work.toArray(CompletableFuture<?>[]::new))
            .thenRun(() -> stop(stopped));
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  /** The schedulers' phase, so that a hung job costs Spring's timeout only once. */
  @Override
  public int getPhase() {
    return ExecutorConfigurationSupport.DEFAULT_PHASE;
  }

  @Override
  public void destroy() {
    sweeper.shutdownNow();
    scheduler.shutdownNow();
  }
}
