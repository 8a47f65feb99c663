package tenure.internal.loop;

import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/** Writes to the logger {@code tenure}. A logger can block, so the loop never calls it directly. */
public final class Log {
  private static volatile BiConsumer<String, @Nullable Throwable> sink = Log::writeToSystem;

  private Log() {}

  /** Replaces the JDK's logger, which loses its handlers at SIGTERM. Only errors have a cause. */
  public static void redirect(BiConsumer<String, @Nullable Throwable> replacement) {
    sink = replacement;
  }

  /** Logs a warning. */
  public static void warn(String message) {
    write(message, null);
  }

  /** Logs an error with its stack trace. */
  public static void error(String message, Throwable cause) {
    write(message, cause);
  }

  private static void write(String message, @Nullable Throwable cause) {
    if (Loop.isCurrentThread()) {
      try {
        Threads.LOG.execute(() -> write(message, cause));
      } catch (OutOfMemoryError _) {
        // The program has used up its threads. The loop's step matters more than this message.
      }
    } else {
      sink.accept(message, cause);
    }
  }

  private static void writeToSystem(String message, @Nullable Throwable cause) {
    var level = cause == null ? System.Logger.Level.WARNING : System.Logger.Level.ERROR;
    System.getLogger("tenure").log(level, message, cause);
  }
}
