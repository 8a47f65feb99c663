package tenure.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.aot.hint.annotation.Reflective;
import tenure.Term;

/**
 * Runs a bean's method on one replica at a time, for the whole life of the application.
 *
 * <p>The method is void, and takes a {@link Term} or nothing. It must work until its thread is
 * interrupted, which happens at a revoke, at a shutdown, and before a loss. If it throws or returns
 * earlier, the replica logs that, releases the lease, and campaigns again.
 *
 * <p>All attributes resolve <code>${…}</code>. A duration has a unit, as in {@code 30s}.
 */
@Documented
@Reflective
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface TenureLeader {
  /** The name of the election, after {@code tenure.prefix}. */
  String value();

  /** The value that readers of the lease see, such as this replica's address. */
  String proclaim() default "";

  /** The lease's ttl. The default is {@code tenure.ttl}. */
  String ttl() default "";

  /** The time that the method needs to stop. The default is a fifth of the ttl. */
  String stopMargin() default "";

  /** The pause between a failure and this replica's next campaign. The default is 5 s. */
  String restartAfter() default "";
}
