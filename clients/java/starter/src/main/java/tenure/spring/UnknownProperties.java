package tenure.spring;

import java.util.List;
import java.util.regex.Pattern;
import org.springframework.boot.context.properties.bind.BindException;
import org.springframework.boot.context.properties.bind.BindHandler;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.UnboundConfigurationPropertiesException;
import org.springframework.boot.context.properties.bind.handler.NoUnboundElementsBindHandler;
import org.springframework.boot.context.properties.source.ConfigurationProperty;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.UnboundElementsSourceFilter;
import org.springframework.boot.env.ConfigTreePropertySource;
import org.springframework.core.env.Environment;

/** Fails the start for a misspelled property. Boot's own check would log its value, or a token. */
final class UnknownProperties {
  /** A {@code configtree:} makes a property of each file, also of those that the client reads. */
  private static final Pattern FILE = Pattern.compile(".*\\.(json|pem|crt|key|jwt|token|txt)");

  private UnknownProperties() {}

  static void reject(Environment environment) {
    var handler =
        new NoUnboundElementsBindHandler(BindHandler.DEFAULT, new UnboundElementsSourceFilter());
    try {
      Binder.get(environment).bindOrCreate("tenure", Bindable.of(TenureProperties.class), handler);
    } catch (BindException e) {
      if (!(e.getCause() instanceof UnboundConfigurationPropertiesException unbound)) {
        throw e;
      }
      List<ConfigurationPropertyName> unknown =
          unbound.getUnboundProperties().stream()
              .filter(property -> !isKnown(property))
              .filter(property -> !isEmpty(property, environment))
              .map(ConfigurationProperty::getName)
              .toList();
      if (!unknown.isEmpty()) {
        throw new IllegalArgumentException("unknown properties: " + unknown);
      }
    }
  }

  /** Boot does not bind an empty duration, and so reports it as unknown. */
  private static boolean isEmpty(ConfigurationProperty property, Environment environment) {
    return environment.resolvePlaceholders(String.valueOf(property.getValue())).isEmpty();
  }

  private static boolean isKnown(ConfigurationProperty property) {
    ConfigurationPropertyName name = property.getName();
    ConfigurationPropertySource source = property.getSource();
    boolean isInTree =
        source != null && source.getUnderlyingSource() instanceof ConfigTreePropertySource;
    return name.equals(ConfigurationPropertyName.of(RegistryProperties.OUTAGE_TIMEOUT))
        || (isInTree && FILE.matcher(name.toString()).matches());
  }
}
