package tenure.internal.config;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The forms of bearer tokens. */
public final class Tokens {
  private static final String TOKEN_START = "tenure-token-";
  private static final String JWT_START = "eyJ";
  private static final int TOKEN_LENGTH = 103;

  /** The shortest signature of a JWT: 64 bytes in base64url. */
  private static final int SIGNATURE_LENGTH_MIN = 86;

  private static final Pattern WORD = Pattern.compile("(?U)\\s*([!-~]+)\\s*");
  private static final Pattern JWT =
      Pattern.compile("\\b" + JWT_START + "[\\w-]*\\.[\\w-]+\\.([\\w-]+)");

  private Tokens() {}

  static boolean isJwt(String token) {
    return JWT.matcher(token).matches();
  }

  /** Returns whether the text contains a token or a JWT. */
  public static boolean hasToken(String text) {
    return text.contains(TOKEN_START) || JWT.matcher(text).find();
  }

  static String checked(String text, String setting) {
    Matcher word = WORD.matcher(text);
    if (!word.matches()) {
      throw new IllegalArgumentException(
          setting
              + " must hold only a token, which is one word of visible ASCII: `tenure token"
              + " create` makes one");
    }
    return word.group(1);
  }

  /** Refuses a token from a half-written file. */
  static void requireComplete(String token, String previous, SettingFile file) {
    Matcher jwt = JWT.matcher(token);
    boolean isShort =
        token.startsWith(JWT_START)
            ? !jwt.matches() || jwt.group(1).length() < SIGNATURE_LENGTH_MIN
            : token.length() < Math.min(previous.length(), TOKEN_LENGTH);
    if (isShort) {
      throw new IllegalArgumentException("the token in " + file + " is cut off: copy all of it");
    }
  }
}
