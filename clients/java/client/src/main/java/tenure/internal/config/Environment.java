package tenure.internal.config;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads the variables, and warns of probable mistakes in them. */
final class Environment {
  /** What remains of quotes, a comment, or a template that was not expanded. */
  private static final Pattern SUSPICIOUS =
      Pattern.compile("['\"`$#{}%\\p{Z}\\xab\\xbb\\x{2018}-\\x{201f}]");

  private final Map<String, String> variables;
  private final Consumer<String> logger;
  private final Set<String> warnings = ConcurrentHashMap.newKeySet();

  Environment(Map<String, String> variables, Consumer<String> logger) {
    this.variables = variables;
    this.logger = logger;
  }

  /** Logs each message once. */
  void warn(String message) {
    if (warnings.add(message)) {
      logger.accept(message);
    }
  }

  boolean has(String variable) {
    return variables.containsKey(variable);
  }

  /** Returns the value, which is empty if the variable is unset. */
  String get(String variable) {
    return variables.getOrDefault(variable, "");
  }

  /** Returns the file that an option names, or else its variable. */
  @Nullable SettingFile file(@Nullable String given, String option, String variable) {
    if (given != null) {
      return new SettingFile(option, given, this::warn);
    }
    return get(variable).isEmpty() ? null : new SettingFile(variable, get(variable), this::warn);
  }

  @Nullable String holder(@Nullable String given) {
    if (given != null) {
      return NameRules.checked(given, NameRules.HOLDER_BYTES_MAX, "the holder");
    }
    return name("TENURE_HOLDER", NameRules.HOLDER_BYTES_MAX);
  }

  @Nullable String namespace(@Nullable String given, @Nullable AccessFile file) {
    if (given != null) {
      return NameRules.checked(given, NameRules.NAMESPACE_BYTES_MAX, "the namespace");
    }
    String inFile = file == null ? null : file.namespace();
    String value = name("TENURE_NAMESPACE", NameRules.NAMESPACE_BYTES_MAX);
    if (value == null) {
      return inFile;
    }
    if (inFile != null && !inFile.equals(value)) {
      throw new IllegalArgumentException(
          "TENURE_NAMESPACE is '%s', but %s has the namespace '%s': unset one of them"
              .formatted(value, file, inFile));
    }
    if (SUSPICIOUS.matcher(value).find()) {
      warn(
          "TENURE_NAMESPACE is <"
              + value
              + ">, and is used as it is. It shares no lease with another spelling: remove any"
              + " quotes, comment or unexpanded variable");
    }
    return value;
  }

  private @Nullable String name(String variable, int bytesMax) {
    // The JVM replaces bytes that its locale cannot decode. Other clients would use another name.
    if (get(variable).indexOf(0xfffd) >= 0) {
      throw new IllegalArgumentException(
          variable + " cannot be decoded: write it in UTF-8, and start Java with LC_ALL=C.UTF-8");
    }
    return has(variable) ? NameRules.checked(get(variable), bytesMax, variable) : null;
  }

  /** Shows no value, because that may be a secret. */
  void warnOfMisspelledNamespace() {
    for (String variable : variables.keySet()) {
      if (variable.startsWith("TENURE_N") && !variable.equals("TENURE_NAMESPACE")) {
        warn("the variable " + variable + " is ignored: if you mean TENURE_NAMESPACE, rename it");
      }
    }
  }
}
