package tenure.spring;

import java.time.Duration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import tenure.LockOptions;

/**
 * The properties under {@code tenure.registry}.
 *
 * @param outageTimeout How long the cluster may be unreachable before a lock of the LockRegistry
 *     throws an exception.
 */
@ConfigurationProperties("tenure.registry")
record RegistryProperties(@DefaultValue("5s") Duration outageTimeout) {
  static final String OUTAGE_TIMEOUT = "tenure.registry.outage-timeout";

  LockOptions lockOptions() {
    return LockOptions.defaults()
        .outageTimeout(TenureProperties.plausible(OUTAGE_TIMEOUT, outageTimeout));
  }
}
