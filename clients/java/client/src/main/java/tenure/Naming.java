package tenure;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Objects;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Makes the name of a lease from any text.
 *
 * <p>Never change this mapping: replicas of two versions, or in two languages, would no longer
 * exclude each other. All clients test it with tests/conformance/names.json.
 */
final class Naming {
  private static final int NAME_BYTES_MAX = 256;
  private static final int READABLE_MAX = 32;
  private static final int HASH_BYTES = 16;

  /** Up to 64 visible ASCII characters, except the slash and the tilde. */
  private static final Pattern PLAIN = Pattern.compile("[!-.0-}]{1,64}");

  private static final Pattern WORD = Pattern.compile("[A-Za-z0-9]+");

  private Naming() {}

  static String leaseName(String first, String... rest) {
    String prefix = mapPart(first);
    StringBuilder joined = new StringBuilder(prefix);
    for (String part : rest) {
      joined.append('/').append(mapPart(part));
    }
    String name = joined.toString();
    return name.length() <= NAME_BYTES_MAX ? name : prefix + "/~~" + hash(name);
  }

  private static String mapPart(String part) {
    Objects.requireNonNull(part, "a part of a name is null");
    if (PLAIN.matcher(part).matches() && !part.equals(".") && !part.equals("..")) {
      return part;
    }
    String words =
        WORD.matcher(part)
            .results()
            .limit(READABLE_MAX)
            .map(MatchResult::group)
            .collect(Collectors.joining("-"));
    return words.substring(0, Math.min(words.length(), READABLE_MAX)) + "~" + hash(part);
  }

  private static String hash(String text) {
    // The UTF-8 encoder would write "?" for a lone surrogate, where other clients write U+FFFD.
    int[] letters =
        text.codePoints()
            .map(letter -> Character.getType(letter) == Character.SURROGATE ? 0xfffd : letter)
            .toArray();
    byte[] bytes = new String(letters, 0, letters.length).getBytes(UTF_8);
    try {
      byte[] digest = MessageDigest.getInstance("SHA-256").digest(bytes);
      return HexFormat.of().formatHex(digest, 0, HASH_BYTES);
    } catch (NoSuchAlgorithmException missing) {
      throw new IllegalStateException("every Java platform must provide SHA-256", missing);
    }
  }
}
