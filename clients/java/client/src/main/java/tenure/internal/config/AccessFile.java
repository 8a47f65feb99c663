package tenure.internal.config;

import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Objects;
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

  static AccessFile read(SettingFile source) {
    String text = source.readSecret();
    try {
      JsonObject fields = Json.parseObject(text);
      String ca = fields.optionalString("ca");
      String namespace = fields.optionalString("namespace");
      if (namespace != null) {
        namespace = NameRules.checked(namespace, NameRules.NAMESPACE_BYTES_MAX, "namespace");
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
