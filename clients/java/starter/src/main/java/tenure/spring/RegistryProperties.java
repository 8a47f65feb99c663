package tenure.spring;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import tenure.LockOptions;

/**
 * The properties under {@code tenure.registry}.
 *
 * @param outageTimeout How long the cluster may be unreachable before a lock of the LockRegistry
 *     throws an exception. By default, it waits.
 */
@ConfigurationProperties("tenure.registry")
record RegistryProperties(@Nullable Duration outageTimeout) {
  static final String OUTAGE_TIMEOUT = "tenure.registry.outage-timeout";

  LockOptions lockOptions() {
    LockOptions options = LockOptions.defaults();
    return outageTimeout == null
        ? options
        : options.outageTimeout(TenureProperties.plausible(OUTAGE_TIMEOUT, outageTimeout));
  }
}
