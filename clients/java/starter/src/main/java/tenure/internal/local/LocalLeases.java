package tenure.internal.local;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import tenure.internal.json.JsonObject;

/**
 * The leases of a {@link LocalMember}: exclusion, tokens and cooldowns. Its one client cannot crash
 * without it, so grants never expire. Waiters have no order.
 */
final class LocalLeases {
  /** Shared, because the application contexts of a test run often fence one database. */
  private static final AtomicLong TOKENS = new AtomicLong();

  private record Cooldown(String holder, long endNanos) {}

  /** For each held lease, the body of its claim, with the token added. */
  private final Map<String, JsonObject> grants = new HashMap<>();

  private final Map<String, Cooldown> cooldowns = new HashMap<>();

  /** Returns the reply to a call. A cancelled wait continues, and the client releases its grant. */
  synchronized Object answer(String verb, JsonObject call) throws InterruptedException {
    return switch (verb) {
      case "hello" -> Map.of("welcome", Map.of("cluster", "local"));
      case "claim" -> claim(call, 0, "held");
      case "acquire" -> claim(call, call.number("timeout_ms", 1_000), "still_held");
      case "extend" -> extend(call);
      case "release" -> release(call);
      case "get" -> Map.of("lease", new JsonObject().put("held", grants.get(call.string("name"))));
      case "report_attempt" -> "done";
      default -> error("bad_request", "@WithoutTenure has no " + verb + ": use TenureExtension");
    };
  }

  private Object claim(JsonObject call, long waitMs, String refusal) throws InterruptedException {
    String name = call.string("name");
    long deadline = nanosAfter(waitMs);
    while (grants.containsKey(name) && ownGrant(call) == null) {
      long left = deadline - System.nanoTime();
      if (left <= 0) {
        return error(refusal, name + " is held");
      }
      TimeUnit.NANOSECONDS.timedWait(this, left);
    }
    Cooldown cooldown = cooldowns.get(name);
    if (cooldown != null && cooldown.endNanos() - System.nanoTime() > 0) {
      JsonObject reply = error("cooldown", name + " is in a cooldown");
      reply.object("error").put("end", Map.of("why", "released", "holder", cooldown.holder()));
      return reply;
    }
    String token = Long.toString(TOKENS.incrementAndGet());
    grants.putIfAbsent(name, call.copy().put("token", token).put("confirmed", true));
    return extend(call);
  }

  private Object extend(JsonObject call) {
    JsonObject grant = ownGrant(call);
    if (grant == null) {
      return error("lost", "the grant has ended");
    }
    if (call.has("value")) {
      grant = grant.copy().put("value", call.string("value"));
      grants.put(call.string("name"), grant);
    }
    long ttl = call.number("ttl_ms", grant.number("ttl_ms"));
    JsonObject reply = grant.copy().put("ttl_ms", ttl);
    return Map.of("granted", reply.put("hold_ms", ttl).put("extend_after_ms", ttl / 3));
  }

  private Object release(JsonObject call) {
    JsonObject grant = ownGrant(call);
    if (grant != null) {
      String name = call.string("name");
      grants.remove(name);
      long endNanos = nanosAfter(call.number("cooldown_ms", 0));
      cooldowns.put(name, new Cooldown(grant.string("holder"), endNanos));
      notifyAll();
    }
    return Map.of("released", call);
  }

  private @Nullable JsonObject ownGrant(JsonObject call) {
    JsonObject grant = grants.get(call.string("name"));
    return grant != null && grant.string("instance").equals(call.string("instance")) ? grant : null;
  }

  private static long nanosAfter(long milliseconds) {
    return System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(milliseconds);
  }

  private static JsonObject error(String code, String message) {
    var problem = new JsonObject().put("code", code).put("message", message);
    return new JsonObject().put("error", problem);
  }
}
