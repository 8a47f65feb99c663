package tenure.conformance;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Phaser;
import tenure.Lease;
import tenure.LockOptions;
import tenure.Tenure;
import tenure.TenureException;
import tenure.internal.json.JsonObject;

/** The operations on locks. */
final class Locks {
  private final Tenure client;
  private final Map<Long, Lease> guards = new ConcurrentHashMap<>();

  Locks(Tenure client) {
    this.client = client;
  }

  JsonObject claim(Request request) throws InterruptedException {
    // Unlike tryLock, this reports the code of a refusal.
    return keep(request, client.lock(request.name(), options(request).timeout(Duration.ZERO)));
  }

  JsonObject acquire(Request request) throws InterruptedException {
    return keep(request, client.lock(request.name(), options(request)));
  }

  JsonObject workUnderLock(Request request) throws InterruptedException, JobError {
    return client.withLock(
        request.name(),
        options(request),
        term -> {
          Tasks.work(request, term);
          return new JsonObject();
        });
  }

  JsonObject operate(Request request) throws InterruptedException {
    JsonObject fields = request.fields();
    Lease lease = requireNonNull(guards.get(fields.number("guard")));
    switch (fields.string("op")) {
      case "held" -> Thread.sleep(fields.number("block_ms", 0));
      case "lost" -> lease.ended().join();
      case "ending" -> lease.ending().join();
      case "set_value" -> lease.setValue(fields.string("value"));
      case "release" -> {
        if (fields.has("cooldown_ms")) {
          lease.release(Duration.ofMillis(fields.number("cooldown_ms")));
        } else {
          lease.release();
        }
      }
      default -> {
        return Request.error("unsupported");
      }
    }
    return new JsonObject().put("held", lease.isHeld());
  }

  JsonObject cycles(Request request) throws InterruptedException {
    int count = (int) request.fields().number("count");
    var ready = new Phaser(count);
    var finished = new CountDownLatch(count);
    Thread.Builder threads = threads();
    for (int index = 0; index < count; index++) {
      String name = request.name() + "/" + index;
      threads.start(() -> {
        ready.arriveAndAwaitAdvance();
        cycle(request, name);
        finished.countDown();
      });
    }
    finished.await();
    return new JsonObject();
  }

  private void cycle(Request request, String name) {
    try {
      for (int round = 0; round < request.fields().number("rounds"); round++) {
        // Unlike close, release also throws if it is not confirmed.
        client.lock(name, options(request)).release();
      }
      request.emit("finished", name);
    } catch (TenureException | InterruptedException failure) {
      request.emit("failed", failure.toString());
    }
  }

  private static Thread.Builder threads() {
    boolean isVirtual = "virtual".equals(System.getenv("DRIVER_THREADS"));
    return isVirtual ? Thread.ofVirtual() : Thread.ofPlatform();
  }

  private JsonObject keep(Request request, Lease lease) {
    guards.put(request.id(), lease);
    return Request.granted(lease.token());
  }

  private static LockOptions options(Request request) {
    LockOptions options = LockOptions.defaults();
    options = request.withText(options, "holder", LockOptions::holder);
    options = request.withText(options, "value", LockOptions::value);
    options = request.withDuration(options, "ttl_ms", LockOptions::ttl);
    return request.withDuration(options, "timeout_ms", LockOptions::timeout);
  }
}
