package tenure.internal.config;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.text.Normalizer;
import java.util.regex.Pattern;

/** The cluster's rules for the names of leases, namespaces and holders. */
public final class NameRules {
  static final int NAMESPACE_BYTES_MAX = 64;
  static final int HOLDER_BYTES_MAX = 256;

  /** What remains of quotes, a comment, or a template that was not expanded. */
  private static final Pattern UNEXPANDED =
      Pattern.compile("['\"`$#{}%\\xab\\xbb\\x{2018}-\\x{201f}]");

  private NameRules() {}

  /** Returns a composed namespace, unless a shell or a template has left its syntax there. */
  public static String namespace(String value, String setting) {
    String name = checked(value, NAMESPACE_BYTES_MAX, setting);
    if (UNEXPANDED.matcher(name).find()) {
      throw new IllegalArgumentException(
          "%s is <%s>, which has quotes, a comment or an unexpanded variable. Nothing was done; give the bare name"
              .formatted(setting, name));
    }
    return name;
  }

  /** Returns whether the cluster accepts a name, which must be in composed form. */
  public static boolean isValid(String name, int bytesMax) {
    if (name.isEmpty() || name.getBytes(UTF_8).length > bytesMax) {
      return false;
    }
    for (int i = 0; i < name.length(); i = name.offsetByCodePoints(i, 1)) {
      if (isInvisible(name.codePointAt(i))) {
        return false;
      }
    }
    String path = "/" + name + "/";
    return !path.contains("/./")
        && !path.contains("/../")
        && !Character.isSpaceChar(name.charAt(0))
        && !Character.isSpaceChar(name.charAt(name.length() - 1));
  }

  /** Returns the composed name. The error omits the value, which may be a misplaced secret. */
  static String checked(String value, int bytesMax, String setting) {
    String name = Normalizer.normalize(value, Normalizer.Form.NFC);
    if (!isValid(name, bytesMax)) {
      throw new IllegalArgumentException(
          setting
              + " is not a valid name: give 1 to "
              + bytesMax
              + " bytes of UTF-8 without surrounding white space, invisible characters or the"
              + " segments \".\" and \"..\", or unset it");
    }
    return name;
  }

  private static boolean isInvisible(int letter) {
    return Character.isISOControl(letter)
        || letter == 0x061c
        || letter == 0xfeff
        || (letter >= 0x200b && letter <= 0x200f)
        || (letter >= 0x2028 && letter <= 0x202e)
        || (letter >= 0x2060 && letter <= 0x206f)
        || Character.getType(letter) == Character.SURROGATE;
  }
}
