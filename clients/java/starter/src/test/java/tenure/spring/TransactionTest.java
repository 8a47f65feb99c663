package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static tenure.spring.Applications.application;
import static tenure.spring.Applications.health;
import static tenure.spring.Applications.isFree;
import static tenure.spring.Applications.onOtherThread;
import static tenure.spring.Applications.tokenOf;
import static tenure.spring.Applications.until;
import static tenure.spring.LockRegistryTest.obtain;

import java.util.ArrayList;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.concurrent.locks.Lock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.integration.support.locks.DefaultLockRegistry;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import tenure.testing.TenureExtension;
import tenure.testing.TestServer;

/** A lock of the registry that is unlocked inside a transaction. */
@ExtendWith(TenureExtension.class)
class TransactionTest {
  /** Records the end of each transaction, and whether the lock "account" was held then. */
  private static final class Database extends AbstractPlatformTransactionManager {
    final List<String> ends = new ArrayList<>();

    TransactionStatus begin() {
      return getTransaction(null);
    }

    @Override
    protected Object doGetTransaction() {
      return new Object();
    }

    @Override
    protected void doBegin(Object transaction, TransactionDefinition definition) {}

    @Override
    protected void doCommit(DefaultTransactionStatus status) {
      end("commit");
    }

    @Override
    protected void doRollback(DefaultTransactionStatus status) {
      end("rollback");
    }

    private void end(String how) {
      try {
        ends.add(how + (isFree("account") ? ", free" : ", held"));
      } catch (InterruptedException e) {
        throw new AssertionError(e);
      }
    }
  }

  private final Database database = new Database();

  @AfterEach
  void forgetAnUnfinishedTransaction() {
    TransactionSynchronizationManager.clear();
  }

  private static void lockAndUnlock(Lock lock) {
    assertThat(lock.tryLock()).isTrue();
    lock.unlock();
  }

  @Test
  void lockLastsUntilTheCommitOrRollback() {
    application()
        .run(context -> {
          TransactionStatus first = database.begin();
          lockAndUnlock(obtain(context, "account"));
          database.commit(first);
          assertThat(isFree("account")).isTrue();

          TransactionStatus second = database.begin();
          lockAndUnlock(obtain(context, "account"));
          database.rollback(second);
          assertThat(isFree("account")).isTrue();
          assertThat(database.ends).containsExactly("commit, held", "rollback, held");
        });
  }

  @Test
  void threadSeesItsUnlockAtOnceAndCanLockAgain() {
    application()
        .run(context -> {
          Lock lock = obtain(context, "again");
          TransactionStatus transaction = database.begin();
          lockAndUnlock(lock);
          long token = tokenOf("again");
          assertThatIllegalStateException().isThrownBy(Fencing::token);
          assertThatIllegalStateException().isThrownBy(lock::unlock);

          assertThat(lock.tryLock()).isTrue();
          database.commit(transaction);
          assertThat(Fencing.token()).isEqualTo(token).isEqualTo(tokenOf("again"));
          lock.unlock();
          assertThat(isFree("again")).isTrue();
        });
  }

  @Test
  void lossAfterTheUnlockPreventsTheCommit(TestServer server) {
    application()
        .run(context -> {
          TransactionStatus transaction = database.begin();
          lockAndUnlock(obtain(context, "account"));
          server.lose("account");
          until(() -> health(context).equals("DOWN"));
          assertThatThrownBy(() -> database.commit(transaction))
              .isInstanceOf(ConcurrentModificationException.class);
          assertThat(database.ends).containsExactly("rollback, free");
          assertThat(health(context)).isEqualTo("UP");
        });
  }

  @Test
  void bridgeKeepsBothLocksUntilTheCommit() {
    var old = new DefaultLockRegistry();
    Lock oldLock = old.obtain("account");
    application()
        .withBean(DefaultLockRegistry.class, () -> old)
        .withPropertyValues("tenure.bridge.lock-registry=true")
        .run(context -> {
          TransactionStatus transaction = database.begin();
          lockAndUnlock(obtain(context, "account"));
          lockAndUnlock(obtain(context, "account"));
          assertThat(onOtherThread(() -> oldLock.tryLock())).isFalse();
          database.commit(transaction);
          assertThat(onOtherThread(() -> oldLock.tryLock())).isTrue();
          assertThat(isFree("account")).isTrue();
        });
  }
}
