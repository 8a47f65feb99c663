package tenure;

/**
 * The state of all work of a client, for a liveness probe.
 *
 * @param healthy false while any work is stuck: it has outlived its lease by a second, or has
 *     ignored a stop for a minute. An outage is healthy, because a restart would not help
 * @param reason the state in words, for people
 */
public record ClientHealth(boolean healthy, String reason) {}
