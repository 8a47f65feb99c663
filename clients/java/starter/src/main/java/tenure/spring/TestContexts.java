package tenure.spring;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.platform.commons.support.AnnotationSupport;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import tenure.Tenure;
import tenure.internal.local.LocalMember;
import tenure.testing.TenureExtension;

/**
 * Replaces the client of a test with {@link WithoutTenure} or {@link TenureExtension}, so that the
 * test cannot reach the application's cluster. Only Spring's test framework loads this class.
 */
final class TestContexts implements ContextCustomizerFactory {
  private static final boolean HAS_JUPITER =
      ClassUtils.isPresent(
          "org.junit.jupiter.api.extension.ExtendWith", TestContexts.class.getClassLoader());

  @Override
  public @Nullable ContextCustomizer createContextCustomizer(
      Class<?> test, List<ContextConfigurationAttributes> attributes) {
    // The extension comes first, so that one test can override a common base class.
    if (HAS_JUPITER && hasExtension(test)) {
      return new WithServer();
    }
    return TestContextAnnotationUtils.hasAnnotation(test, WithoutTenure.class)
        ? new InProcess()
        : null;
  }

  private static boolean hasExtension(Class<?> test) {
    List<Class<?>> types = new ArrayList<>();
    for (ExtendWith annotation :
        AnnotationSupport.findRepeatableAnnotations(test, ExtendWith.class)) {
      types.addAll(List.of(annotation.value()));
    }
    // A field with @RegisterExtension.
    ReflectionUtils.doWithFields(test, field -> types.add(field.getType()));
    Class<?> outer = test.getEnclosingClass();
    return types.contains(TenureExtension.class)
        || (outer != null && ClassUtils.isInnerClass(test) && hasExtension(outer));
  }

  /** Customizers are records, because Spring shares a context only if they are equal. */
  private record WithServer() implements ContextCustomizer {
    @Override
    public void customizeContext(
        ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
      register(context, Tenure.class, () -> open(context, TenureExtension.server().builder()));
      register(
          context,
          TestTasks.Users.class,
          () -> new TestTasks.Users(context.getBeanProvider(AnnotatedTasks.class)));
    }
  }

  private record InProcess() implements ContextCustomizer {
    @Override
    public void customizeContext(
        ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
      register(context, AnnotatedTasks.Suppression.class, AnnotatedTasks.Suppression::new);
      register(context, LocalMember.class, LocalMember::start);
      register(
          context, Tenure.class, () -> open(context, context.getBean(LocalMember.class).builder()));
    }
  }

  private static Tenure open(ConfigurableApplicationContext context, Tenure.Builder builder) {
    context
        .getBeanProvider(TenureProperties.class)
        .ifAvailable(properties -> properties.applyOptions(builder));
    return builder.open();
  }

  private static <T> void register(
      ConfigurableApplicationContext context, Class<T> type, Supplier<T> supplier) {
    var definition = new RootBeanDefinition(type, supplier);

    definition.setDestroyMethodName(RootBeanDefinition.INFER_METHOD);
    var registry = (BeanDefinitionRegistry) context.getBeanFactory();
    registry.registerBeanDefinition(type.getName(), definition);
    // The application's own client would read its credentials, and dial its cluster.
    context.addBeanFactoryPostProcessor(beans -> {
      for (String name : beans.getBeanNamesForType(type, true, false)) {
        if (!name.equals(type.getName())) {
          registry.removeBeanDefinition(name);
          registry.registerAlias(type.getName(), name);
        }
      }
    });
  }
}
