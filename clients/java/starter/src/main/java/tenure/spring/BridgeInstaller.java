package tenure.spring;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.env.Environment;
import org.springframework.util.Assert;

/**
 * During a migration, replaces the application's provider or registry with a bridge, which takes
 * each lock in Tenure and then in the old store. Otherwise, warns that such a bean disables ours.
 *
 * <p>A bean that injects another one of its type is a wrapper, and stays outside the bridge.
 *
 * <p>A second, primary bean would not be safe: code that injects the old bean by its name or class
 * would bypass the bridge.
 */
final class BridgeInstaller<T> implements BeanPostProcessor, SmartInitializingSingleton {
  private static final Log LOG = LogFactory.getLog(BridgeInstaller.class);

  private final ConfigurableListableBeanFactory beans;
  private final Class<T> type;
  private final String ourBean;
  private final String property;
  private final UnaryOperator<T> bridge;
  private final Set<String> bridged = ConcurrentHashMap.newKeySet();

  BridgeInstaller(
      ConfigurableListableBeanFactory beans,
      Class<T> type,
      String ourBean,
      String property,
      UnaryOperator<T> bridge) {
    this.beans = beans;
    this.type = type;
    this.ourBean = ourBean;
    this.property = property;
    this.bridge = bridge;
  }

  static List<String> otherBeans(ListableBeanFactory beans, Class<?> type, String ourBean) {
    return Stream.of(beans.getBeanNamesForType(type, true, false))
        .filter(name -> !name.equals(ourBean))
        .toList();
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!type.isInstance(bean) || !oldStores().contains(name)) {
      return bean;
    }
    if (!isEnabled()) {
      LOG.warn(
          "the %s [%s] disables Tenure's, so its locks are not in Tenure. To migrate, set %s=true"
              .formatted(type.getSimpleName(), name, property));
      return bean;
    }
    bridged.add(name);
    LOG.info("the bean " + name + " also takes its locks in Tenure (" + property + ")");
    return bridge.apply(type.cast(bean));
  }

  @Override
  public void afterSingletonsInstantiated() {
    if (!isEnabled()) {
      return;
    }
    // The beans may be lazy.
    otherBeans(beans, type, ourBean).forEach(beans::getBean);
    List<String> old = oldStores();
    // If one bean hid another, their two bridges would compete for each lease.
    Assert.state(
        old.size() == 1,
        "%s needs exactly one %s bean for the old store, but found %s. Remove the property after the move"
            .formatted(property, type.getSimpleName(), old));
    Assert.state(
        bridged.contains(old.get(0)),
        "%s: the bean %s was created too early. Inject it into post-processors with @Lazy"
            .formatted(property, old.get(0)));
  }

  /** Whether all of the application's locks of this type are in Tenure. */
  boolean usesTenure() {
    boolean hasOurs =
        beans.containsLocalBean(ourBean) || beans.getDependentBeans(ourBean).length > 0;
    return isEnabled() || (hasOurs && oldStores().isEmpty());
  }

  private boolean isEnabled() {
    return isEnabled(beans, property);
  }

  static boolean isEnabled(ListableBeanFactory beans, String property) {
    return Binder.get(beans.getBean(Environment.class)).bind(property, Boolean.class).orElse(false);
  }

  /** The application's beans without the wrappers. A wrapper shows only once it is created. */
  private List<String> oldStores() {
    List<String> others = otherBeans(beans, type, ourBean);
    return others.stream()
        .filter(name ->
            Stream.of(beans.getDependenciesForBean(name))
                .noneMatch(it -> it.equals(ourBean) || others.contains(it)))
        .toList();
  }
}
