package tenure.spring;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;
import tenure.Tenure;
import tenure.internal.config.NameRules;
import tenure.internal.config.SettingFile;

/**
 * The properties under {@code tenure}. An unknown one fails the start.
 *
 * @param endpoints Members of one cluster, as HOST:PORT, or https://HOST:PORT for TLS.
 * @param accessFile Path of an access file, which has the endpoints, CA, namespace and token.
 * @param ca Path of the cluster's CA certificate, in PEM.
 * @param cert Path of a client certificate, in PEM.
 * @param key Path of the client certificate's key, in PEM.
 * @param token Bearer token. Prefer a file, which can be rotated without a restart.
 * @param tokenFile Path of a file with a bearer token or a JWT.
 * @param namespace Namespace of all leases.
 * @param holder Name under which this replica holds leases.
 * @param ttl How long a lease outlasts a crashed replica.
 * @param requestTimeout How long a call retries if the cluster does not respond.
 * @param prefix Text before the name of each leader, job, and lock of a registry or of ShedLock.
 * @param bridge Settings for the first deployment of a migration.
 */
@ConfigurationProperties("tenure")
public record TenureProperties(
    @Nullable List<String> endpoints,
    @Nullable String accessFile,
    @Nullable String ca,
    @Nullable String cert,
    @Nullable String key,
    @Nullable String token,
    @Nullable String tokenFile,
    @Nullable String namespace,
    @Nullable String holder,
    @DefaultValue("15s") Duration ttl,
    @DefaultValue("5s") Duration requestTimeout,
    @DefaultValue("") String prefix,
    @DefaultValue Bridge bridge) {

  /**
   * The properties under {@code tenure.bridge}.
   *
   * @param shedlock Whether the application's own LockProvider also takes each lock in Tenure.
   * @param lockRegistry Whether the application's own LockRegistry also takes each lock in Tenure.
   */
  public record Bridge(boolean shedlock, boolean lockRegistry) {}

  /** Opens the application's client. */
  Tenure open() {
    Tenure.Builder builder = Tenure.builder();
    applyAccess(builder);
    applyOptions(builder);
    Tenure client = builder.open();
    // If a variable is missing, the namespace "default" would not exclude the other replicas.
    if ("".equals(namespace) && !client.internals().session.hasChosenNamespace()) {
      client.close();
      throw new IllegalArgumentException(
          "tenure.namespace is empty, and no access file names a namespace."
              + " Set it, or give it a default, as in ${VARIABLE:default}");
    }
    if (endpoints == null && !StringUtils.hasLength(accessFile)) {
      LogFactory.getLog("tenure")
          .warn(
              "neither tenure.access-file nor tenure.endpoints is set, so the client uses the development server on localhost");
    }
    return client;
  }

  private void applyAccess(Tenure.Builder builder) {
    // Without an access file, the client refuses an empty list instead of using localhost.
    if (endpoints != null && !(endpoints.isEmpty() && StringUtils.hasLength(accessFile))) {
      apply(String.join(",", endpoints), "TENURE_ENDPOINTS", _ -> builder.endpoints(endpoints));
    }
    apply(accessFile, "TENURE_ACCESS_FILE", path -> builder.accessFile(path("access-file", path)));
    apply(ca, "TENURE_CA", path -> builder.ca(path("ca", path)));
    apply(token, "TENURE_TOKEN", builder::token);
    apply(tokenFile, "TENURE_TOKEN_FILE", path -> builder.tokenFile(path("token-file", path)));
    apply(
        namespace,
        "TENURE_NAMESPACE",
        name -> builder.namespace(NameRules.namespace(name, "tenure.namespace")));
    String certPath = Objects.requireNonNullElse(cert, "");
    String keyPath = Objects.requireNonNullElse(key, "");
    Assert.isTrue(
        certPath.isEmpty() == keyPath.isEmpty(), "set both tenure.cert and tenure.key, or neither");
    boolean areVariables =
        certPath.equals(System.getenv("TENURE_CERT"))
            && keyPath.equals(System.getenv("TENURE_KEY"));
    if (!certPath.isEmpty() && !areVariables) {
      builder.certificate(path("cert", certPath), path("key", keyPath));
    }
  }

  private static Path path(String property, String value) {
    return SettingFile.parsePath("tenure." + property, value);
  }

  /** Sets the options that also apply with a test's server. */
  void applyOptions(Tenure.Builder builder) {
    apply(holder, "TENURE_HOLDER", builder::holder);
    builder.ttl(plausible("tenure.ttl", ttl));
    builder.requestTimeout(plausible("tenure.request-timeout", requestTimeout));
  }

  /**
   * Spring also binds the variables. They are left to the client, which has its own rules for them:
   * they may not contradict an access file, and TENURE_TOKEN is only a fencing token.
   *
   * <p>An empty value counts as unset, because <code>${VARIABLE:}</code> gives one.
   */
  private static void apply(@Nullable String value, String variable, Consumer<String> setter) {
    if (value != null && !value.isEmpty() && !value.equals(System.getenv(variable))) {
      setter.accept(value);
    }
  }

  /** Spring reads a number without a unit as milliseconds. */
  static Duration plausible(String property, Duration value) {
    if (value.toMillis() < 200) {
      throw new IllegalArgumentException(
          "%s is %d ms, and must be at least 200 ms. Write a unit, as in 15s"
              .formatted(property, value.toMillis()));
    }
    return value;
  }

  /** Returns a description without the token. */
  @Override
  public String toString() {
    return "TenureProperties[endpoints=" + endpoints + ", namespace=" + namespace + "]";
  }
}
