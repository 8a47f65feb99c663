package tenure;

/**
 * The work of {@link Tenure#withLock}. It runs on the caller's thread.
 *
 * @param <T> its result
 * @param <E> its checked exception, if it has one
 */
@FunctionalInterface
public interface LockedWork<T, E extends Exception> {
  /** Does the work. The client releases the lock when this method has ended. */
  T run(Term term) throws E, InterruptedException;
}
