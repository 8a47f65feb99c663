package tenure.internal.net;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Base64;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tenure.internal.config.Endpoint;

/** The HTTP exchange that opens a WebSocket (RFC 6455, section 4). */
final class Upgrade {
  private static final int RESPONSE_BYTES_MAX = 64 << 10;
  private static final String ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  private static final Pattern STATUS = Pattern.compile("HTTP/1\\.[01] (\\d{3})");
  private static final String VALID_STATUS = "HTTP/1.1 101";
  private static final Pattern CHUNK = Pattern.compile("(\\p{XDigit}{1,7})[^\r]*\r\n");

  private final String key;

  /** The response so far, with one character for each byte. */
  private final StringBuilder response = new StringBuilder();

  Upgrade() {
    byte[] nonce = new byte[16];
    ThreadLocalRandom.current().nextBytes(nonce);
    key = Base64.getEncoder().encodeToString(nonce);
  }

  byte[] request(Endpoint endpoint, @Nullable String token) {
    StringBuilder request = new StringBuilder();
    request.append("GET ").append(endpoint.prefix()).append("/v1/session HTTP/1.1");
    request.append("\r\nHost: ").append(endpoint.authority());
    request.append("\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13");
    request.append("\r\nSec-WebSocket-Key: ").append(key);
    if (token != null) {
      request.append("\r\nAuthorization: Bearer ").append(token);
    }
    return request.append("\r\n\r\n").toString().getBytes(ISO_8859_1);
  }

  /** Returns true when the upgrade is accepted. The bytes of any frames remain in the input. */
  boolean read(ByteBuffer input) throws IOException {
    response.append(ISO_8859_1.decode(input));
    int status = status();
    boolean isTooLarge = response.length() > RESPONSE_BYTES_MAX;
    if (bodyStart() < 0) {
      if (isTooLarge) {
        throw new ProtocolException("its HTTP headers are larger than 64 KiB");
      }
      return false;
    }
    if (status != 101) {
      if (isTooLarge || hasWholeBody()) {
        throw new UpgradeRefusedException(status, body());
      }
      return false;
    }
    if (!header("Sec-WebSocket-Accept").equals(accept(key))) {
      throw new ProtocolException("its upgrade has a wrong Sec-WebSocket-Accept header");
    }
    input.position(input.limit() - (response.length() - bodyStart()));
    return true;
  }

  /** Reports a refusal whose body ends with the connection. */
  void end() throws IOException {
    if (bodyStart() >= 0) {
      throw new UpgradeRefusedException(status(), body());
    }
  }

  static String accept(String key) throws IOException {
    try {
      byte[] text = (key + ACCEPT_SUFFIX).getBytes(ISO_8859_1);
      return Base64.getEncoder().encodeToString(MessageDigest.getInstance("SHA-1").digest(text));
    } catch (NoSuchAlgorithmException e) {
      throw new IOException("this JVM lacks SHA-1, which a WebSocket needs", e);
    }
  }

  /** Returns 0 if the status has not arrived yet. */
  private int status() throws ProtocolException {
    Matcher line = STATUS.matcher(response);
    if (line.lookingAt()) {
      return Integer.parseInt(line.group(1));
    }
    // The response may be the start of a status line. If so, the rest of a valid one completes it.
    String rest = VALID_STATUS.substring(Math.min(response.length(), VALID_STATUS.length()));
    if (STATUS.matcher(response + rest).lookingAt()) {
      return 0;
    }
    throw new ProtocolException("it does not speak HTTP: check the port, and use https:// for TLS");
  }

  private int bodyStart() {
    int blankLine = response.indexOf("\r\n\r\n");
    return blankLine < 0 ? -1 : blankLine + 4;
  }

  private String header(String name) {
    Matcher line = Pattern.compile("(?i)\r\n" + name + ":(.*)").matcher(response);
    return line.region(0, bodyStart()).find() ? line.group(1).strip() : "";
  }

  private boolean isChunked() {
    return header("Transfer-Encoding").equalsIgnoreCase("chunked");
  }

  private boolean hasWholeBody() {
    if (isChunked()) {
      return response.indexOf("\r\n0\r\n") >= 0;
    }
    String length = header("Content-Length");
    return length.matches("\\d{1,9}")
        && response.length() - bodyStart() >= Integer.parseInt(length);
  }

  private String body() {
    String raw = response.substring(bodyStart());
    return new String((isChunked() ? joinChunks(raw) : raw).getBytes(ISO_8859_1), UTF_8);
  }

  private static String joinChunks(String raw) {
    StringBuilder joined = new StringBuilder();
    Matcher size = CHUNK.matcher(raw);
    int end = 0;
    while (size.find(end)) {
      end = Math.min(raw.length(), size.end() + Integer.parseInt(size.group(1), 16));
      joined.append(raw, size.end(), end);
    }
    return joined.toString();
  }
}
