package tenure.spring;

import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.health.autoconfigure.contributor.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The health indicators for Boot 4, which has the same types as Boot 3 in other packages. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(HealthIndicator.class)
final class Boot4Health {
  @Bean
  @ConditionalOnMissingBean(name = "tenureHealthIndicator")
  @ConditionalOnEnabledHealthIndicator("tenure")
  HealthIndicator tenureHealthIndicator(HealthCheck check) {
    return () -> health(check.liveness());
  }

  @Bean
  @ConditionalOnMissingBean(name = "tenureReadinessHealthIndicator")
  @ConditionalOnEnabledHealthIndicator("tenure")
  HealthIndicator tenureReadinessHealthIndicator(HealthCheck check) {
    return () -> health(check.readiness());
  }

  private static Health health(HealthCheck.Result result) {
    return Health.status(result.status()).withDetails(result.details()).build();
  }
}
