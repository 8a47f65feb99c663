package tenure.internal.config;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import tenure.internal.json.Json;
import tenure.internal.json.JsonException;
import tenure.internal.json.JsonObject;

/** The valid content of an access file. {@code cas} is empty if the file has no CA. */
record AccessFile(
    SettingFile source,
    List<Endpoint> endpoints,
    List<X509Certificate> cas,
    @Nullable String namespace,
    String token) {

  private static final long POLL_MS = 50;

  /** Blocks while the file is missing, because a sidecar may be about to write it. */
  static void await(String setting, String path, long limitMs, Consumer<String> warn) {
    Path file = SettingFile.parsePath(setting, path);
    if (limitMs == 0 || !Files.notExists(file)) {
      return;
    }
    warn.accept("the file in " + setting + " does not exist; waiting up to " + limitMs + " ms");
    try {
      for (long left = limitMs; left > 0 && Files.notExists(file); left -= POLL_MS) {
        Thread.sleep(Math.min(left, POLL_MS));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt(); // The read then reports the missing file.
    }
  }

  static AccessFile read(SettingFile source) {
    String text = source.readSecret();
    try {
      JsonObject fields = Json.parseObject(text);
      String ca = fields.optionalString("ca");
      String namespace = fields.optionalString("namespace");
      if (namespace != null) {
        namespace = NameRules.namespace(namespace, "namespace");
      }
      return new AccessFile(
          source,
          Endpoint.parseAll(fields.strings("endpoints"), "endpoints"),
          ca == null || ca.isEmpty() ? List.of() : Pem.certificates(ca, "ca"),
          namespace,
          Tokens.checked(fields.string("token"), "token"));
    } catch (JsonException | IllegalArgumentException e) {
      throw new IllegalArgumentException(source + ": " + e.getMessage(), e);
    }
  }

  /** Returns the current content, unless a running client must ignore it. */
  AccessFile readAgain() {
    AccessFile current = read(source);
    if (!Objects.equals(current.namespace, namespace)) {
      throw new IllegalArgumentException(
          source + " has another namespace: restart the program to use it");
    }
    Tokens.requireComplete(current.token, token, source);
    return current;
  }

  /** Omits the token. */
  @Override
  public String toString() {
    return source.toString();
  }
}
