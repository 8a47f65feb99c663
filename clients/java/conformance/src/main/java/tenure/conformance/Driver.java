package tenure.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import tenure.Holder;
import tenure.Tenure;
import tenure.TenureException;
import tenure.internal.json.Json;
import tenure.internal.json.JsonObject;
import tenure.internal.loop.Clock;
import tenure.testing.TestServer;

/** Lets the conformance suite operate the client. See tests/conformance/driver.md. */
public final class Driver {
  /** The thread of each unfinished request, by its id. */
  private static final Map<Long, Thread> THREADS = new ConcurrentHashMap<>();

  private final Tenure client;
  private final Locks locks;
  private final Jobs jobs;
  private final Tasks tasks;

  private interface Handler {
    JsonObject handle(Request request) throws Exception;
  }

  private Driver(Tenure client) {
    this.client = client;
    locks = new Locks(client);
    jobs = new Jobs(client);
    tasks = new Tasks(client);
  }

  /** Serves each line of stdin on a thread of its own. */
  public static void main(String[] arguments) throws Exception {
    configureRuntime();
    Handler handler = start();
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      var request = new Request(Json.parseObject(line));
      var thread = new Thread(() -> serve(handler, request));
      THREADS.put(request.id(), thread);
      thread.start();
    }
    System.exit(0);
  }

  private static void configureRuntime() {
    System.setOut(new PrintStream(System.out, true, UTF_8));
    // The suite counts lines, and the default format has two for each record.
    System.setProperty("java.util.logging.SimpleFormatter.format", "%4$s %5$s%6$s%n");
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
      failure.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    if ("proxy".equals(System.getenv("DRIVER_PATCH"))) {
      URI proxy = URI.create(System.getenv("HTTPS_PROXY"));
      for (String scheme : List.of("http", "https")) {
        System.setProperty(scheme + ".proxyHost", proxy.getHost());
        System.setProperty(scheme + ".proxyPort", Integer.toString(proxy.getPort()));
      }
      System.setProperty("http.nonProxyHosts", System.getenv("NO_PROXY"));
    }
  }

  /** If the client cannot connect, that error is the response to every request. */
  private static Handler start() throws InterruptedException {
    try {
      Tenure client = "1".equals(System.getenv("DRIVER_OPEN")) ? Tenure.open() : Tenure.connect();
      return new Driver(client)::handle;
    } catch (TenureException failure) {
      return request -> Request.describe(failure);
    }
  }

  private static void serve(Handler handler, Request request) {
    try {
      request.respond(handler.handle(request));
    } catch (Exception failure) {
      request.respond(Request.describe(failure));
    } finally {
      THREADS.remove(request.id());
    }
  }

  private JsonObject handle(Request request) throws Exception {
    JsonObject fields = request.fields();
    if (fields.has("guard")) {
      return jobs.has(fields.number("guard")) ? jobs.operate(request) : locks.operate(request);
    }
    return switch (fields.string("op")) {
      case "claim" -> locks.claim(request);
      case "acquire" -> locks.acquire(request);
      case "with_lock" -> locks.workUnderLock(request);
      case "cycles" -> locks.cycles(request);
      case "occurrence" -> jobs.start(request);
      case "lead" -> tasks.lead(request);
      case "schedule" -> tasks.schedule(request);
      case "schedules" -> tasks.scheduleMany(request);
      case "finish" -> tasks.finish(request);
      case "health" -> fields.has("call") ? tasks.health(fields.number("call")) : health();
      case "stop" -> stop(fields.number("call"));
      case "get" -> client.holder(request.name()).map(Driver::encode).orElseGet(JsonObject::new);
      case "leader" -> leader(request);
      case "close" -> close();
      case "kit" -> new JsonObject().put("endpoint", TestServer.start().endpoint());
      case "suspend" -> suspend(fields.number("ms"));
      default -> Request.error("unsupported");
    };
  }

  private JsonObject stop(long call) {
    Thread thread = THREADS.get(call);
    if (jobs.has(call)) {
      jobs.interrupt(call);
    } else if (thread != null) {
      thread.interrupt();
    }
    return new JsonObject();
  }

  private JsonObject leader(Request request) throws InterruptedException {
    return new JsonObject()
        .put(
            "leader", client.holder(request.name()).map(Driver::encode).orElseGet(JsonObject::new));
  }

  private JsonObject health() {
    return new JsonObject().put("healthy", client.health().healthy());
  }

  private JsonObject close() {
    client.close();
    return new JsonObject();
  }

  private static JsonObject suspend(long millis) throws ReflectiveOperationException {
    Field source = Clock.class.getDeclaredField("uptime");
    source.setAccessible(true);
    var uptime = (LongSupplier) source.get(null);
    source.set(null, (LongSupplier) () -> uptime.getAsLong() + millis);
    return new JsonObject();
  }

  private static JsonObject encode(Holder holder) {
    return Request.granted(holder.token())
        .put("holder", holder.name())
        .put("value", holder.value());
  }
}
