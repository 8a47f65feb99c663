package tenure.conformance;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.function.BiFunction;
import tenure.CancelledException;
import tenure.ClosedException;
import tenure.OtherClusterException;
import tenure.RefusedException;
import tenure.UnavailableException;
import tenure.UnknownOutcomeException;
import tenure.internal.json.JsonObject;

/** One line of the suite, and the lines that answer it. */
record Request(JsonObject fields) {
  long id() {
    return fields.number("id");
  }

  String name() {
    return fields.string("name");
  }

  /** Passes a field to an option's setter, if the request has it. */
  <T> T withText(T options, String field, BiFunction<T, String, T> setter) {
    return fields.has(field) ? setter.apply(options, fields.string(field)) : options;
  }

  /** Like {@link #withText}, for a field in milliseconds. */
  <T> T withDuration(T options, String field, BiFunction<T, Duration, T> setter) {
    return fields.has(field)
        ? setter.apply(options, Duration.ofMillis(fields.number(field)))
        : options;
  }

  void emit(String kind, Object content) {
    System.out.println(new JsonObject().put("event", id()).put(kind, content));
  }

  void respond(JsonObject response) {
    System.out.println(response.put("id", id()));
  }

  static JsonObject granted(long token) {
    return new JsonObject().put("token", Long.toUnsignedString(token));
  }

  static JsonObject error(String kind) {
    return new JsonObject().put("error", kind);
  }

  static JsonObject describe(Throwable failure) {
    if (failure instanceof ExecutionException) {
      return describe(requireNonNull(failure.getCause()));
    }
    return classify(failure).put("message", failure.getMessage());
  }

  private static JsonObject classify(Throwable failure) {
    return switch (failure) {
      case RefusedException refusal -> error("refused").put("code", refusal.code());
      case CancelledException _ -> error("refused").put("code", "lost");
      case UnavailableException _ -> error("unavailable");
      case UnknownOutcomeException _ -> error("unknown");
      case OtherClusterException _ -> error("other_cluster");
      case InterruptedException _, ClosedException _ -> error("interrupted");
      case IllegalArgumentException _ -> error("usage");
      case JobError _ -> error("work");
      // A bug must not pass a test that expects some error.
      default -> throw new AssertionError(failure);
    };
  }
}
