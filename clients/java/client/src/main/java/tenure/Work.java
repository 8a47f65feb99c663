package tenure;

/**
 * The work of a leader or a job. It runs on a platform thread of the client, which interrupts that
 * thread once to cancel it.
 *
 * @param <T> {@link Term}, {@link Run} or {@link ScheduledRun}
 */
@FunctionalInterface
public interface Work<T> {
  /** Does the work. The client releases nothing before this method has ended. */
  void run(T context) throws Exception;
}
