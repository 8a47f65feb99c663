package tenure.conformance;

import static java.util.Objects.requireNonNull;

import java.time.ZoneId;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import tenure.Health;
import tenure.LeadOptions;
import tenure.ScheduledRun;
import tenure.Task;
import tenure.Tenure;
import tenure.Term;
import tenure.Work;
import tenure.internal.json.JsonObject;

/** The operations on leaders and schedules. */
final class Tasks {
  private final Tenure client;

  /** By the id of their request. Their work can send an event before the task is known. */
  private final Map<Long, CompletableFuture<Task>> leaders = new ConcurrentHashMap<>();

  /** The request that finishes each scheduled run, by the run's token. */
  private final Map<String, CompletableFuture<JsonObject>> finishes = new ConcurrentHashMap<>();

  Tasks(Tenure client) {
    this.client = client;
  }

  JsonObject lead(Request request) throws InterruptedException, ExecutionException {
    LeadOptions options = LeadOptions.defaults();
    options = request.withText(options, "holder", LeadOptions::holder);
    options = request.withText(options, "value", LeadOptions::value);
    options = request.withDuration(options, "ttl_ms", LeadOptions::ttl);
    options = request.withDuration(options, "stop_margin_ms", LeadOptions::stopMargin);
    options = request.withDuration(options, "restart_after_ms", LeadOptions::restartAfter);
    Task task = client.lead(request.name(), options, term -> work(request, term));
    leader(request.id()).complete(task);
    return await(task);
  }

  JsonObject health(long call) {
    Health health = leader(call).join().health();
    return new JsonObject().put("healthy", health.healthy()).put("leading", health.leading());
  }

  JsonObject schedule(Request request) throws InterruptedException, ExecutionException {
    return await(startSchedule(request, request.name(), run -> awaitFinish(request, run)));
  }

  JsonObject scheduleMany(Request request) throws InterruptedException {
    int count = (int) request.fields().number("count");
    var finished = new CountDownLatch(count);
    for (int index = 0; index < count; index++) {
      String name = request.name() + "/" + index;
      Task task = startSchedule(request, name, run -> start(request, run));
      var _ =
          task.done()
              .whenComplete((nothing, failure) -> {
                if (failure == null) {
                  request.emit("finished", name);
                } else {
                  request.emit("failed", failure.toString());
                }
                finished.countDown();
              });
    }
    finished.await();
    return new JsonObject();
  }

  JsonObject finish(Request request) {
    requireNonNull(finishes.remove(request.fields().string("token"))).complete(request.fields());
    return new JsonObject();
  }

  private CompletableFuture<Task> leader(long call) {
    return leaders.computeIfAbsent(call, id -> new CompletableFuture<>());
  }

  private Task startSchedule(Request request, String name, Work<ScheduledRun> work) {
    String cron = request.fields().string("cron");
    return client.schedule(name, cron, ZoneId.of("UTC"), Jobs.options(request), work);
  }

  private void awaitFinish(Request request, ScheduledRun run) throws ExecutionException, JobError {
    String token = Long.toUnsignedString(run.token());
    var finish = new CompletableFuture<JsonObject>();
    finishes.put(token, finish);
    long scheduledAt = run.scheduledAt().toEpochMilli();
    request.emit(
        "run",
        Request.granted(run.token()).put("key", run.key()).put("scheduled_at_ms", scheduledAt));
    try {
      finish.get();
    } catch (InterruptedException cancellation) {
      request.emit("cancelled", token);
      if (!request.fields().flag("ignore_cancellation")) {
        return;
      }
    }
    String failure = finish.join().optionalString("failure");
    if (failure != null) {
      throw new JobError(failure);
    }
  }

  /** Waits for the task's end. The operation "stop" interrupts this thread. */
  private static JsonObject await(Task task) throws InterruptedException, ExecutionException {
    try {
      task.await();
    } catch (InterruptedException stop) {
      task.stop();
      task.await();
    }
    return new JsonObject();
  }

  private static void start(Request request, Term term) throws JobError {
    request.emit("started", Long.toUnsignedString(term.token()));
    if (request.fields().flag("fail")) {
      JobError failure = new JobError();
      if (request.fields().flag("panic")) {
        throw new AssertionError(failure.getMessage());
      }
      throw failure;
    }
  }

  static void work(Request request, Term term) throws InterruptedException, JobError {
    start(request, term);
    if (request.fields().flag("returns")) {
      return;
    }
    if (request.fields().flag("drop_cancellation")) {
      try {
        Thread.sleep(Long.MAX_VALUE);
      } catch (InterruptedException dropped) {
        // Careless code swallows an interrupt like this.
      }
    }
    term.awaitCancellation();
    Jobs.linger(request, term.token());
  }
}
