package tenure;

/**
 * The state of a leader or a schedule, for a liveness probe.
 *
 * @param healthy false if the task has failed, or if its work is {@linkplain ClientHealth stuck}
 * @param leading whether the work runs, holds its leases, and was not asked to stop
 * @param connected whether the client has a connection to a member
 * @param reason the state in words, for people
 */
public record Health(boolean healthy, boolean leading, boolean connected, String reason) {}
