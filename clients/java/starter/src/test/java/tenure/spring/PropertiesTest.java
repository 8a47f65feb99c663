package tenure.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.test.context.ConfigDataApplicationContextInitializer;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.core.io.ClassPathResource;
import tenure.Tenure;
import tenure.testing.TenureExtension;

/** Runs without the extension, which would override the properties. */
class PropertiesTest {
  private static final String TOKEN = "tenure-token-s3cret";

  private static ApplicationContextRunner application() {
    return Applications.application()
        .withPropertyValues("tenure.endpoints=" + TenureExtension.server().endpoint());
  }

  @Test
  void propertiesReachTheClient() {
    application()
        .withPropertyValues("tenure.namespace=shop", "tenure.holder=pod-1")
        .run(context -> {
          Tenure client = context.getBean(Tenure.class);
          assertThat(client.namespace()).isEqualTo("shop");
          try (var lease = client.tryLock("a").orElseThrow()) {
            assertThat(lease.holder()).isEqualTo("pod-1");
            assertThat(lease.ttl()).hasMinutes(1);
          }
        });
  }

  @ParameterizedTest
  @CsvSource({
    "tenure.access-file=s3cret, accessFile",
    "tenure.token-file=s3cret, tokenFile",
    "tenure.token-file=s3cret\0a, tenure.token-file",
  })
  void missingFileFailsTheStartWithoutItsPath(String property, String setting) {
    application()
        .withPropertyValues(property, "tenure.request-timeout=200ms")
        .run(context ->
            assertThat(context)
                .getFailure()
                .hasMessageContaining(setting + " must be a file's path")
                .hasMessageNotContaining("s3cret")
                .rootCause()
                .hasMessageNotContaining("s3cret"));
  }

  /** Boot's report would print the value from the original exception. */
  @Test
  void unknownPropertyKeepsItsValueSecret() {
    application()
        .withPropertyValues("tenure.credential=secret")
        .run(context ->
            assertThat(context)
                .getFailure()
                .hasRootCauseMessage("unknown properties: [tenure.credential]"));
  }

  @ParameterizedTest
  @CsvSource({"access-file", "token", "token-file", "ca", "holder", "ttl", "request-timeout"})
  void emptyValueIsUnset(String property) {
    application()
        .withPropertyValues("tenure." + property + "=${UNSET_VARIABLE:}")
        .run(context -> context.getBean(Tenure.class).tryLock("empty").orElseThrow().release());
  }

  @Test
  void configTreeMayContainTheAccessFile(@TempDir Path secrets) throws IOException {
    Path file = secrets.resolve("tenure.json");
    String access =
        "{\"endpoints\": [\"%s\"], \"namespace\": \"shop\", \"token\": \"%s\"}"
            .formatted(TenureExtension.server().endpoint(), TOKEN);
    Files.writeString(file, access);
    ApplicationContextRunner application =
        Applications.application()
            .withInitializer(new ConfigDataApplicationContextInitializer())
            .withPropertyValues(
                "spring.config.import=configtree:" + secrets + "/",
                "tenure.access-file=" + file,
                "tenure.endpoints=${UNSET_VARIABLE:}",
                "tenure.namespace=${UNSET_VARIABLE:}");
    application.run(
        context -> assertThat(context.getBean(Tenure.class).namespace()).isEqualTo("shop"));

    Files.writeString(secrets.resolve("tenure.prefx"), "shop/");
    application.run(context ->
        assertThat(context).getFailure().hasRootCauseMessage("unknown properties: [tenure.prefx]"));
  }

  @ParameterizedTest
  @CsvSource({
    "tenure.bridge.redis, true",
    "tenure.ttl, soon",
    "tenure.ttl, 15",
    "tenure.prefix, ../",
    "tenure.prefix, ${unset}/",
    "tenure.namespace, ${unset}",
    "tenure.namespace, \"prod\"",
    "tenure.namespace, ${UNSET_VARIABLE:}",
    "tenure.registry.outage-timeout, 5",
    "tenure.registry.timeout, 5s",
    "tenure.cert, without-a-key.pem",
    "tenure.bridge.shedlock, true",
  })
  void wrongPropertyFailsTheStart(String property, String value) {
    application()
        .withPropertyValues(property + "=" + value)
        .run(context -> assertThat(context).getFailure().hasStackTraceContaining(property));
  }

  @Test
  void metadataDescribesTheProperties() throws IOException {
    var metadata = new ClassPathResource("META-INF/spring-configuration-metadata.json");
    assertThat(metadata.getContentAsString(StandardCharsets.UTF_8))
        .contains(
            "tenure.bridge.lock-registry",
            "tenure.access-file",
            "Path of an access file",
            "tenure.registry.outage-timeout");
  }

  @Test
  void prefixWithATrailingSpaceIsRefused() {
    assertThatThrownBy(() -> new LeaseNames("shop/ ")).hasMessageContaining("tenure.prefix");
  }

  /** Replicas of different versions must agree on these names. */
  @Test
  void mappingOfNamesNeverChanges() {
    var names = new LeaseNames("shop/");
    assertThat(names.of("order:7 a/b")).isEqualTo("shop/order:7 a/b");
    assertThat(names.of("e\u0301")).isEqualTo("shop/é");
    assertThat(names.of("x".repeat(251))).isEqualTo("shop/" + "x".repeat(251));
    assertThat(names.of("x".repeat(252)))
        .isEqualTo("shop/" + "x".repeat(32) + "~d4e4680fda132078b04db757a09faeee");
    assertThat(names.of("a/../b")).isEqualTo("shop/a____b~900ea8b7e0d8fe30857c1bb629272e28");
    assertThat(names.ofShedLock("a\n"))
        .isEqualTo("shop/shedlock/a_~87428fc522803d31065e7bce3cf03fe4");
  }
}
