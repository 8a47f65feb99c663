package tenure.spring;

import org.springframework.context.SmartLifecycle;
import tenure.internal.work.Client;

/** Closes the client's connections when the context stops, as for a checkpoint of the JVM. */
final class Connection implements SmartLifecycle {
  private final Internals internals;
  private volatile boolean isRunning;

  Connection(Internals internals) {
    this.internals = internals;
  }

  @Override
  public void start() {
    isRunning = true;
    internals.ifReal(Client::resume);
  }

  @Override
  public void stop() {
    isRunning = false;
    internals.ifReal(Client::suspend);
  }

  @Override
  public boolean isRunning() {
    return isRunning;
  }

  /** Stops last, because other beans can take locks while they stop. */
  @Override
  public int getPhase() {
    return Integer.MIN_VALUE;
  }
}
