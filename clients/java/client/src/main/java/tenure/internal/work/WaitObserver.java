package tenure.internal.work;

import org.jspecify.annotations.Nullable;

/** Learns of each wait for a lock, on the thread that waits. */
public interface WaitObserver {
  /** Observes nothing. */
  WaitObserver NONE = name -> error -> {};

  /** A wait has begun. */
  Wait begin(String name);

  /** One wait. */
  interface Wait {
    /** The wait has ended with this exception, or with the lock. */
    void end(@Nullable Throwable error);
  }
}
