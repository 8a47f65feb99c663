package tenure.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import tenure.Health;
import tenure.OtherClusterException;
import tenure.RefusedException;
import tenure.Tenure;

/** The health components, for both versions of Boot. An outage leaves both of them UP. */
record HealthCheck(Tenure client, AnnotatedTasks tasks, OpenLocks locks) {
  record Result(String status, Map<String, Object> details) {}

  /** Is DOWN for the faults that a restart cures. */
  Result liveness() {
    List<String> active = new ArrayList<>();
    List<String> problems = new ArrayList<>(locks.problems());
    rejection(true).ifPresent(problems::add);
    for (Map.Entry<String, Health> task : tasks.health().entrySet()) {
      Health health = task.getValue();
      if (health.leading()) {
        active.add(task.getKey());
      }
      if (!health.healthy()) {
        problems.add(task.getKey() + ": " + health.reason());
      }
    }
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
