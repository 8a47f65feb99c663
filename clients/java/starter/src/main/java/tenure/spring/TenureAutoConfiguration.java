package tenure.spring;

import io.micrometer.observation.ObservationRegistry;
import net.javacrumbs.shedlock.core.LockProvider;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Fallback;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;
import org.springframework.integration.support.locks.LockRegistry;
import tenure.Tenure;
import tenure.internal.loop.Log;

/** The starter's beans. The application's own client, registry or provider has priority. */
@AutoConfiguration
@EnableConfigurationProperties(TenureProperties.class)
@Import({Boot3Health.class, Boot4Health.class})
public final class TenureAutoConfiguration {
  TenureAutoConfiguration(Environment environment) {
    UnknownProperties.reject(environment);
    // The JDK's logging drops its handlers at SIGTERM, which would hide a loss during the drain.
    Log.redirect(TenureAutoConfiguration::log);
  }

  private static void log(String message, @Nullable Throwable cause) {
    if (cause == null) {
      LogFactory.getLog("tenure").warn(message);
    } else {
      LogFactory.getLog("tenure").error(message, cause);
    }
  }

  @Bean
  @ConditionalOnMissingBean
  Tenure tenure(TenureProperties properties) {
    return properties.open();
  }

  @Bean
  Connection tenureConnection(Tenure client) {
    return new Connection(new Internals(client));
  }

  @Bean
  LeaseNames tenureLeaseNames(TenureProperties properties) {
    return new LeaseNames(properties.prefix());
  }

  @Bean
  OpenLocks tenureOpenLocks(Tenure client) {
    return new OpenLocks(new Internals(client));
  }

  @Bean
  AnnotatedTasks tenureTasks(
      Tenure client,
      LeaseNames names,
      ConfigurableListableBeanFactory beans,
      Environment environment,
      ObjectProvider<JobObserver> observers) {
    JobObserver observer = observers.getIfAvailable(() -> JobObserver.NONE);
    return new AnnotatedTasks(client, beans, new TaskParser(names, beans, environment, observer));
  }

  @Bean
  HealthCheck tenureHealthCheck(Tenure client, AnnotatedTasks tasks) {
    return new HealthCheck(client, tasks);
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(ObservationRegistry.class)
  static class MicrometerBeans {
    @Bean
    static Observations tenureObservations(
        Tenure client, ObjectProvider<ObservationRegistry> registries) {
      return new Observations(new Internals(client), registries);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(LockProvider.class)
  static class ShedLockBeans {
    @Bean(ProviderFallback.OUR_BEAN)
    @Fallback
    @ConditionalOnMissingBean(name = ProviderFallback.OUR_BEAN)
    static TenureLockProvider tenureLockProvider(Tenure client, LeaseNames names, OpenLocks locks) {
      return new TenureLockProvider(client, names, locks, null);
    }

    @Bean
    static ProviderFallback tenureProviderFallback() {
      return new ProviderFallback();
    }

    @Bean
    static BridgeInstaller<?> tenureShedLockBridge(ConfigurableListableBeanFactory beans) {
      return new BridgeInstaller<>(
          beans,
          LockProvider.class,
          ProviderFallback.OUR_BEAN,
          ProviderFallback.BRIDGE_PROPERTY,
          old ->
              TenureLockProvider.bridge(
                  beans.getBean(Tenure.class),
                  beans.getBean(LeaseNames.class),
                  beans.getBean(OpenLocks.class),
                  old));
    }

    @Bean
    static ShedLockNames tenureShedLockNames(
        Tenure client,
        LeaseNames names,
        ConfigurableListableBeanFactory beans,
        @Qualifier("tenureShedLockBridge") BridgeInstaller<?> providers) {
      return new ShedLockNames(new Internals(client), names, beans, providers);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(LockRegistry.class)
  @EnableConfigurationProperties(RegistryProperties.class)
  static class IntegrationBeans {
    @Bean
    @ConditionalOnMissingBean(LockRegistry.class)
    static TenureLockRegistry tenureLockRegistry(
        Tenure client, LeaseNames names, OpenLocks locks, RegistryProperties properties) {
      return new TenureLockRegistry(client, names, locks, properties, null);
    }

    @Bean
    static BridgeInstaller<?> tenureLockRegistryBridge(ConfigurableListableBeanFactory beans) {
      return new BridgeInstaller<>(
          beans,
          LockRegistry.class,
          "tenureLockRegistry",
          "tenure.bridge.lock-registry",
          old ->
              new TenureLockRegistry(
                  beans.getBean(Tenure.class),
                  beans.getBean(LeaseNames.class),
                  beans.getBean(OpenLocks.class),
                  beans.getBean(RegistryProperties.class),
                  old));
    }
  }
}
