package tenure.spring;

import java.util.List;
import net.javacrumbs.shedlock.core.LockProvider;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectFactory;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import tenure.Tenure;

/**
 * Removes our fallback provider where it could do harm.
 *
 * <p>It would bypass a bridge, or the provider of a parent context. And if ShedLock 6 counts two
 * providers, it fails each tick, even if one is a fallback. So beside the application's only
 * provider, ours is no bean, and only that provider can inject it.
 */
final class ProviderFallback implements BeanFactoryPostProcessor {
  static final String OUR_BEAN = "tenureLockProvider";
  static final String BRIDGE_PROPERTY = "tenure.bridge.shedlock";

  @Override
  public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
    List<String> others = BridgeInstaller.otherBeans(beans, LockProvider.class, OUR_BEAN);
    boolean isInherited = parentHasProvider(beans);
    boolean isBridged = !others.isEmpty() && BridgeInstaller.isEnabled(beans, BRIDGE_PROPERTY);
    // Code that was generated ahead of time lacks the definition already.
    if ((others.size() == 1 || isInherited || isBridged) && isOurs(beans)) {
      ((BeanDefinitionRegistry) beans).removeBeanDefinition(OUR_BEAN);
    }
    if (others.size() == 1 && !isInherited) {
      ObjectFactory<Object> dependency = () -> forWrapper(beans, others.get(0));
      beans.registerResolvableDependency(LockProvider.class, dependency);
    }
  }

  private static boolean isOurs(ConfigurableListableBeanFactory beans) {
    return beans.containsBeanDefinition(OUR_BEAN) && beans.getBeanDefinition(OUR_BEAN).isFallback();
  }

  private static boolean parentHasProvider(ConfigurableListableBeanFactory beans) {
    return beans.getParentBeanFactory() instanceof ListableBeanFactory parent
        && BeanFactoryUtils.beanNamesForTypeIncludingAncestors(
                    parent, LockProvider.class, true, false)
                .length
            > 0;
  }

  private static Object forWrapper(ConfigurableListableBeanFactory beans, String wrapper) {
    if (!beans.isCurrentlyInCreation(wrapper)) {
      return new Object(); // Spring ignores a dependency of the wrong type.
    }
    beans.registerDependentBean(OUR_BEAN, wrapper);
    return new TenureLockProvider(
        beans.getBean(Tenure.class),
        beans.getBean(LeaseNames.class),
        beans.getBean(OpenLocks.class),
        null);
  }
}
