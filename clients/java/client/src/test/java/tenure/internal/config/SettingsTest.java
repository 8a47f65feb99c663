package tenure.internal.config;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.PublicKey;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The conformance suite covers the rest of the clients' contract. */
@Timeout(120)
class SettingsTest {
  private static final String TOKEN = "tenure-token-s3cret";

  @TempDir Path folder;
  private final List<String> warnings = new CopyOnWriteArrayList<>();

  @Test
  void endpointsHaveOneForm() {
    Settings settings = load(Map.of("TENURE_ENDPOINTS", "a, ws://[::1]:1/x/y.z/,http://b:2/"));
    assertEquals("[a:7400, [::1]:1/x/y.z, b:2]", settings.access().endpoints().toString());
    for (String text :
        List.of(
            "",
            "a,",
            "a:0",
            "a:65536",
            "::1",
            "ftp://a",
            "a/../b",
            "a/b\r\nc",
            "me:s3cret@a",
            TOKEN + "0".repeat(84))) {
      assertRefused("TENURE_ENDPOINTS", Map.of("TENURE_ENDPOINTS", text));
    }
  }

  @Test
  void tokenNeedsTlsOrLoopback() {
    Access local =
        load(Map.of("TENURE_ENDPOINTS", "localhost,127.0.0.2,[::1]", "TENURE_CREDENTIAL", TOKEN))
            .access();
    assertEquals(TOKEN, local.token());
    assertFalse(local.toString().contains(TOKEN));
    for (String host : List.of("192.0.2.1", "127.0.0.1.invalid", "localhost,[2001:db8::1]")) {
      assertRefused("requires TLS", Map.of("TENURE_ENDPOINTS", host, "TENURE_CREDENTIAL", TOKEN));
    }
  }

  @Test
  void undecodableNamespaceIsRefused() {
    assertRefused(
        "UTF-8", Map.of("TENURE_NAMESPACE", new String("büro".getBytes(ISO_8859_1), UTF_8)));
  }

  @Test
  void optionsOverrideTheAccessFileAndTheVariables() throws Exception {
    Path file = Files.createTempFile(folder, "access", "");
    Files.writeString(file, "{\"endpoints\": [\"a\"], \"namespace\": \"a\", \"token\": \"t\"}");
    Options options = new Options();
    options.accessFile = file.toString();
    options.environment =
        Map.of("TENURE_ENDPOINTS", "b", "TENURE_NAMESPACE", "b", "TENURE_CREDENTIAL", "other");
    options.endpoints = List.of("localhost");
    options.namespace = "c";
    assertThrows(IllegalArgumentException.class, () -> Settings.load(options, warnings::add));
    options.token = "own";
    assertEquals("own", Settings.load(options, warnings::add).access().token());
  }

  @Test
  void unreadableFileIsNamedByItsSetting() {
    Map.of(
            "s3cret",
            "No such file",
            "s3cret".repeat(100),
            "File name too long",
            "s3cret\0",
            "Nul character",
            folder.toString(),
            "Is a directory")
        .forEach((path, cause) ->
            assertRefused(
                "TENURE_ACCESS_FILE must be a file's path: " + cause,
                Map.of("TENURE_ACCESS_FILE", path)));
  }

  @Test
  void tokenFileHoldsOneWordInUtf8() throws Exception {
    Path file = Files.createTempFile(folder, "s3cret", "");
    Map<String, String> variables = Map.of("TENURE_TOKEN_FILE", file.toString());
    for (String text : List.of("", TOKEN + "\n" + TOKEN, TOKEN + " # comment", TOKEN + "\0")) {
      Files.writeString(file, text);
      assertRefused("one word", variables);
    }
    Files.writeString(file, "\ufeff" + TOKEN, UTF_16LE);
    assertRefused("TENURE_TOKEN_FILE is not UTF-8", variables);
  }

  @Test
  void halfWrittenJwtDoesNotReplaceTheToken() throws Exception {
    String payload = "eyJh." + "p".repeat(200);
    String complete = payload + "." + "s".repeat(86);
    Path file = Files.writeString(Files.createTempFile(folder, "token", ""), complete);
    Settings settings = load(Map.of("TENURE_TOKEN_FILE", file.toString()));
    for (String part : List.of(payload, payload + "." + "s".repeat(85))) {
      Files.writeString(file, part);
      assertEquals(complete, refreshed(settings).token());
    }
  }

  @Test
  void pemMayComeFromWindowsButIsNotRepaired() throws Exception {
    Certificates files = Certificates.create(folder, 1);
    String cert = Files.readString(files.cert());
    String key = Files.readString(files.key());
    Map<String, String> variables = withCertificate(files, files);
    Files.writeString(files.cert(), "\ufeff" + (key + cert).replace("\n", "\r\n"));
    assertNotNull(load(variables).access().tls());
    Files.writeString(files.key(), key.replace("\n", "\\n"));
    assertRefused("TENURE_KEY must hold", variables);
    for (String text : List.of(cert.replace("\n", "\\n"), cert + cert.substring(0, 100))) {
      Files.writeString(files.cert(), text);
      assertRefused("TENURE_CA must hold", variables);
    }
  }

  @Test
  void tokenFileMustBePrivate() throws Exception {
    Path file = Files.writeString(folder.resolve("token"), "\ufeff" + TOKEN + "\r\n");
    Map<String, String> variables = Map.of("TENURE_TOKEN_FILE", file.toString());
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
    assertEquals(TOKEN, refreshed(load(variables)).token());
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-rw----"));
    assertRefused("chmod 600", variables);
  }

  @Test
  void usualKeyFormatsAreRead() throws Exception {
    for (String kind :
        List.of(
            "rsa:2048",
            "ec -pkeyopt ec_paramgen_curve:P-256",
            "ec -pkeyopt ec_paramgen_curve:P-384",
            "ed25519")) {
      Certificates files = Certificates.create(folder, 1, kind);
      PublicKey certified = files.parsed().getPublicKey();
      String pkcs8 = Files.readString(files.key());
      String older = kind.equals("ed25519") ? pkcs8 : files.openssl("pkey -in key -traditional");
      for (String text : List.of(pkcs8, older.replace("\n", "\r\n"))) {
        assertEquals(certified.getAlgorithm(), Pem.key(text, certified, kind).getAlgorithm());
      }
      Files.writeString(files.key(), files.openssl("pkey -in key -aes128 -passout pass:s3cret"));
      assertRefused("password", withCertificate(files, files));
    }
  }

  @Test
  void renewedCertificateWaitsForItsKey() throws Exception {
    Certificates used = Certificates.create(folder, 1);
    Certificates renewed = Certificates.create(folder, 1);
    Settings settings = load(withCertificate(renewed, used));
    Access first = settings.access();
    assertTrue(first.sameCredentials(refreshed(settings)));
    Files.write(used.cert(), Files.readAllBytes(renewed.cert()));
    assertTrue(first.sameCredentials(refreshed(settings)));
    assertTrue(warnings.get(0).contains("previous certificates"));
    Files.write(used.key(), Files.readAllBytes(renewed.key()));
    assertFalse(first.sameCredentials(refreshed(settings)));
  }

  @Test
  void refreshDuringAReadGetsANewRead() throws Exception {
    Semaphore started = new Semaphore(0);
    Semaphore allowed = new Semaphore(0);
    Refreshed<Integer> reads =
        new Refreshed<>(
            0,
            previous -> {
              started.release();
              allowed.acquireUninterruptibly();
              return previous + 1;
            });
    reads.refresh(() -> {});
    started.acquire();
    FutureTask<Integer> second = new FutureTask<>(reads::get);
    reads.refresh(second);
    assertEquals(0, reads.get());
    allowed.release(2);
    assertEquals(2, second.get());
  }

  private static Map<String, String> withCertificate(Certificates ca, Certificates own) {
    return Map.of(
        "TENURE_ENDPOINTS", "https://localhost",
        "TENURE_CA", ca.cert().toString(),
        "TENURE_CERT", own.cert().toString(),
        "TENURE_KEY", own.key().toString());
  }

  private Settings load(Map<String, String> variables) {
    Options options = new Options();
    options.environment = variables;
    return Settings.load(options, warnings::add);
  }

  private static Access refreshed(Settings settings) throws Exception {
    FutureTask<Access> access = new FutureTask<>(settings::access);
    settings.refresh(access);
    return access.get();
  }

  private void assertRefused(String words, Map<String, String> variables) {
    Throwable error = assertThrows(IllegalArgumentException.class, () -> load(variables));
    assertTrue(error.toString().contains(words), error::toString);
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      assertFalse(cause.toString().contains("s3cret"), cause::toString);
    }
  }
}
