package tenure.internal.work;

import tenure.internal.loop.Promise;

/** What the work of a leader, a job or a lock can learn about its lease. Thread-safe. */
public interface TermState {
  /** The name of the election, job or lock. */
  String name();

  /** The fencing token. */
  long token();

  /** Whether the client believes in all leases of the work. */
  boolean isHeld();

  /** Whether the work must stop. */
  boolean isCancelled();

  /** Waits until the work must stop, and consumes the interrupt that says so. */
  void awaitCancellation();

  /** Done when one of the leases is lost or released. */
  Promise<Boolean> leaseEnded();
}
