package tenure;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;
import tenure.internal.loop.Failure;
import tenure.internal.loop.Promise;
import tenure.internal.loop.Threads;
import tenure.internal.work.LockSection;

/** Converts internal results, on the caller's thread so that a stack trace shows the call. */
final class Outcomes {
  private Outcomes() {}

  static RuntimeException exception(Failure failure) {
    String message = failure.getMessage();
    return switch (failure.kind()) {
      case REFUSED -> new RefusedException(failure.code(), message);
      case UNAVAILABLE -> new UnavailableException(message);
      case UNKNOWN -> new UnknownOutcomeException(message);
      case OTHER_CLUSTER -> new OtherClusterException(message);
      case CLOSED -> new ClosedException(message);
      case CANCELLED -> new CancelledException(message);
      case USAGE -> new IllegalArgumentException(message);
      case WORK -> new IllegalStateException("this call runs no work", failure);
    };
  }

  /** Throws the work's own failure, and returns any other. */
  static RuntimeException exceptionOfWork(Failure failure) throws ExecutionException {
    if (failure.kind() == Failure.Kind.WORK) {
      throw new ExecutionException(failure.getCause());
    }
    return exception(failure);
  }

  /** Throws unless the work of a lock has succeeded. {@code E} is what that work declares. */
  @SuppressWarnings("unchecked")
  static <E extends Exception> void check(LockSection.Result result) throws E {
    Throwable error = result.error();
    Failure stop = result.stop();
    if (error instanceof Error bug) {
      throw bug;
    }
    if (stop != null) {
      RuntimeException exception = exception(stop);
      exception.initCause(error);
      throw exception;
    }
    if (error != null) {
      throw (E) error;
    }
  }

  static <T> T get(Promise<T> promise) throws InterruptedException {
    try {
      return promise.get();
    } catch (Failure failure) {
      throw exception(failure);
    }
  }

  /** The program's callbacks run where the future completes, so that is never on the loop. */
  static CompletableFuture<Void> future(Promise<?> promise) {
    CompletableFuture<Void> future = new CompletableFuture<>();
    if (promise.isDone()) {
      complete(future, promise.failure());
    } else {
      promise.onDone(() -> Threads.POOL.execute(() -> complete(future, promise.failure())));
    }
    return future;
  }

  private static void complete(CompletableFuture<Void> future, @Nullable Failure failure) {
    if (failure == null) {
      future.complete(null);
    } else {
      future.completeExceptionally(exception(failure));
    }
  }
}
