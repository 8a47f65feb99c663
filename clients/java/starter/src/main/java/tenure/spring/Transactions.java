package tenure.spring;

import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The current thread's transaction, which an unlock of the registry must wait for. */
final class Transactions {
  private Transactions() {}

  /** Whether the thread can have writes that are not committed yet. */
  static boolean isWriting() {
    // In afterCompletion, the transaction still counts as active, but its synchronization does not.
    return TransactionSynchronizationManager.isActualTransactionActive()
        && TransactionSynchronizationManager.isSynchronizationActive()
        && !TransactionSynchronizationManager.isCurrentTransactionReadOnly();
  }

  /**
   * Runs {@code check} before the commit, and {@code cleanup} after the commit or the rollback. An
   * exception of the check causes a rollback. Spring only logs one of the cleanup.
   */
  static void atEnd(Runnable check, Runnable cleanup) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCommit(boolean isReadOnly) {
            check.run();
          }

          @Override
          public void afterCompletion(int status) {
            cleanup.run();
          }
        });
  }
}
