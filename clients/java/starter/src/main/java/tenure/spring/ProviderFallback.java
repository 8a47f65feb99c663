package tenure.spring;

import java.util.List;
import java.util.function.Supplier;
import net.javacrumbs.shedlock.core.LockProvider;
import org.springframework.beans.factory.ObjectFactory;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.util.function.SingletonSupplier;
import tenure.Tenure;

/**
 * Hides our fallback provider beside the application's only one, which can still inject it.
 *
 * <p>If ShedLock 6 counts two providers, it fails each tick, even if one of them is a fallback.
 */
final class ProviderFallback implements BeanFactoryPostProcessor {
  static final String OUR_BEAN = "tenureLockProvider";

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    List<String> others = BridgeInstaller.otherBeans(beans, LockProvider.class, OUR_BEAN);
    if (others.size() != 1) {
      return;
    }
    String other = others.get(0);
    // Code that was generated ahead of time lacks the definition already.
    if (beans.containsBeanDefinition(OUR_BEAN)) {
      ((BeanDefinitionRegistry) beans).removeBeanDefinition(OUR_BEAN);
    }
    if (!beans.containsBeanDefinition(other)) {
      return; // A finished singleton injects nothing.
    }
    // Otherwise Spring would prefer the dependency below, and bypass the application's provider.
    beans.getBeanDefinition(other).setPrimary(true);
    Supplier<LockProvider> ours = SingletonSupplier.of(() -> create(beans));
    ObjectFactory<LockProvider> dependency =
        () -> {
          if (beans.isCurrentlyInCreation(other)) {
            beans.registerDependentBean(OUR_BEAN, other);
          }
          return ours.get();
        };
    beans.registerResolvableDependency(LockProvider.class, dependency);
  }

  private static LockProvider create(ConfigurableListableBeanFactory beans) {
    return new TenureLockProvider(
        beans.getBean(Tenure.class),
        beans.getBean(LeaseNames.class),
        beans.getBean(OpenLocks.class),
        null);
  }
}
