package tenure.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import tenure.ClientHealth;
import tenure.OtherClusterException;
import tenure.RefusedException;
import tenure.Tenure;

/** The health components, for both versions of Boot. An outage leaves both of them UP. */
record HealthCheck(Tenure client, AnnotatedTasks tasks) {
  record Result(String status, Map<String, Object> details) {}

  /** Is DOWN for the faults that a restart cures. */
  Result liveness() {
    List<String> problems = new ArrayList<>(tasks.failures());
    rejection(true).ifPresent(problems::add);
    if (new Internals(client).isReal()) {
      ClientHealth health = client.health();
      if (!health.healthy()) {
        problems.add(health.reason());
      }
    }
    List<String> active =
        tasks.health().entrySet().stream()
            .filter(task -> task.getValue().leading())
            .map(Map.Entry::getKey)
            .toList();
    return new Result(
        status(problems),
        Map.of("connected", client.isConnected(), "active", active, "problems", problems));
  }

  /** Is DOWN while the cluster refuses this replica's credentials, names or schedules. */
  Result readiness() {
    List<String> problems = new ArrayList<>(tasks.refusals());
    rejection(false).ifPresent(problems::add);
    return new Result(status(problems), Map.of("problems", problems));
  }

  private Optional<String> rejection(boolean needsRestart) {
    return client
        .rejection()
        .filter(rejection -> (rejection instanceof OtherClusterException) == needsRestart)
        .map(HealthCheck::describe);
  }

  private static String describe(RuntimeException rejection) {
    boolean isName =
        rejection instanceof RefusedException refusal && refusal.code().equals("forbidden");
    return rejection.getMessage()
        + (isName ? ". Check tenure.prefix, which ends with a slash" : "");
  }

  private static String status(List<String> problems) {
    return problems.isEmpty() ? "UP" : "DOWN";
  }
}
