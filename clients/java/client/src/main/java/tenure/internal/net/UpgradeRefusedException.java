package tenure.internal.net;

import java.io.IOException;
import tenure.internal.config.Tokens;
import tenure.internal.json.Json;
import tenure.internal.json.JsonException;

/** A member or a proxy has answered the WebSocket upgrade with another HTTP status than 101. */
public final class UpgradeRefusedException extends IOException {
  private static final long serialVersionUID = 1;

  private final int status;

  UpgradeRefusedException(int status, String body) {
    super("it refused the WebSocket with HTTP " + status + reason(body) + advice(status, body));
    this.status = status;
  }

  /** Returns the HTTP status. */
  public int status() {
    return status;
  }

  private static String reason(String body) {
    try {
      String message = Json.parseObject(body).object("error").string("message");
      // A proxy may echo the request.
      return Tokens.hasToken(message) ? "" : ": " + message;
    } catch (JsonException e) {
      return "";
    }
  }

  private static String advice(int status, String body) {
    if (reason(body).contains("speaks TLS")) {
      return ""; // A member's TLS port has already named the remedy.
    }
    return switch (status) {
      // The request was valid, so something on its way has removed the upgrade.
      case 200, 400, 405, 426, 501 -> "; a proxy must forward WebSocket upgrades";
      case 404 -> "; check the endpoint's port and path prefix";
      default -> "";
    };
  }
}
