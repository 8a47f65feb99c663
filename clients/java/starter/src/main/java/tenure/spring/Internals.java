package tenure.spring;

import java.util.function.Consumer;
import tenure.Tenure;
import tenure.internal.work.Client;

/** The parts of the client that are not public. A test's mock of the client has none. */
record Internals(Tenure client) {
  boolean isReal() {
    Client parts = client.internals();
    // A deep stub also mocks the result, but leaves its fields null.
    return parts != null && parts.session != null;
  }

  void ifReal(Consumer<Client> action) {
    if (isReal()) {
      action.accept(client.internals());
    }
  }
}
