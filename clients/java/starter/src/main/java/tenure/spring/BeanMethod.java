package tenure.spring;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.util.Assert;
import org.springframework.util.ReflectionUtils;
import tenure.Term;

/**
 * An annotated method. It is called through its bean's proxy, so that its transaction commits under
 * the lease. The constructor rejects a method whose work could escape the proxy or the lease.
 */
final class BeanMethod {
  private final Object bean;
  private final Method declaration;
  private final Method invocable;

  BeanMethod(BeanFactory beans, String beanName, Method method) {
    Assert.isTrue(beans.isSingleton(beanName), "its bean must be a singleton");
    bean = beans.getBean(beanName);
    declaration = method;
    int modifiers = method.getModifiers();
    Assert.isTrue(!Modifier.isStatic(modifiers), "it must not be static");
    Assert.isTrue(
        !Modifier.isFinal(modifiers) || !AopUtils.isCglibProxy(bean),
        "it must not be final, because its bean has a proxy");
    Assert.isTrue(
        method.getReturnType() == void.class,
        "it must be void, because the lease ends when it returns");
    Assert.isTrue(
        !AnnotatedElementUtils.hasAnnotation(method, Async.class)
            && !AnnotatedElementUtils.hasAnnotation(AopUtils.getTargetClass(bean), Async.class),
        "remove @Async, which would run it without the lease");
    Assert.isTrue(
        AnnotatedElementUtils.findMergedRepeatableAnnotations(method, Scheduled.class).isEmpty(),
        "remove @Scheduled, which would also run it without the lease");
    invocable = AopUtils.selectInvocableMethod(method, bean.getClass());
    ReflectionUtils.makeAccessible(invocable);
  }

  Method declaration() {
    return declaration;
  }

  void checkAccepts(Class<? extends Term> context) {
    Class<?>[] parameters = declaration.getParameterTypes();
    Assert.isTrue(
        parameters.length == 0
            || (parameters.length == 1 && parameters[0].isAssignableFrom(context)),
        "it must take one " + context.getName() + ", or no parameter");
  }

  void observe(JobObserver observer, String name, Term term) throws Exception {
    observer.observe(bean, declaration, () -> call(name, term));
  }

  void call(String name, Term term) throws Exception {
    try (var scope = Fencing.enter(name, term.token(), term::isHeld)) {
      if (invocable.getParameterCount() == 0) {
        invocable.invoke(bean);
      } else {
        invocable.invoke(bean, term);
      }
    } catch (InvocationTargetException e) {
      // The job's report names the type of the exception.
      ReflectionUtils.rethrowException(e.getTargetException());
    }
  }
}
