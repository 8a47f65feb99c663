package tenure.internal.net;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static tenure.internal.net.Peer.frame;
import static tenure.internal.net.Peer.header;

import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tenure.internal.config.Access;
import tenure.internal.config.Endpoint;

@Timeout(120)
class WebSocketTest {
  @Test
  void fragmentsMaySplitACharacterAroundAPing() throws Exception {
    exchange(
            peer -> {
              String bytes = new String("{\"ü\":1}".getBytes(UTF_8), ISO_8859_1);
              peer.write(Peer.acceptance(peer.readRequest()) + frame(0x01, bytes.substring(0, 3)));
              peer.write(frame(0x89, "there?"));
              peer.expect(0x8a, "there?");
              peer.write(frame(0x00, "") + frame(0x80, bytes.substring(3)));
              peer.expect(0x81, "{\"ü\":1}");
              peer.write(frame(0x88, "\3\351bye"));
            })
        .assertEnd("1001 bye");
  }

  @Test
  void messagesOfEachSizePass() throws Exception {
    exchange(
            peer -> {
              peer.accept();
              for (int bytes : List.of(125, 126, 127, 65_535, 65_536, 16 << 20, 8)) {
                peer.roundTrip(bytes);
              }
            })
        .assertEnd("closed the connection");
  }

  @Test
  void tooLargeReplyEndsTheLinkAtItsHeader() throws Exception {
    assertEndsLink(header(0x81, (16 << 20) + 1), "larger than 16 MiB");
    assertEndsLink(header(0x81, Long.MIN_VALUE), "larger than 16 MiB");
    assertEndsLink(frame(0x01, "{") + header(0x80, 16 << 20), "larger than 16 MiB");
  }

  @Test
  void tooDeepReplyEndsTheLink() throws Exception {
    assertEndsLink(frame(0x81, "[".repeat(100_000)), "deeper than 64");
    assertEndsLink(frame(0x81, "{\"a\":".repeat(100_000)), "deeper than 64");
  }

  @Test
  void invalidReplyEndsTheLink() throws Exception {
    assertEndsLink(frame(0x81, "[]"), "must be an object");
    assertEndsLink(frame(0x81, "{\"\377\":1}"), "not UTF-8");
    for (int flags : List.of(0x80, 0x83, 0xc1, 0x09)) {
      assertEndsLink(frame(flags, "{}"), "invalid WebSocket frame");
    }
  }

  @Test
  void refusalHasItsStatusAndMessage() throws Exception {
    String fields = "\"error\":{\"message\":\"revoked\"}";
    for (String rest :
        List.of(
            "content-length: 31\r\n\r\n{" + fields + "}",
            "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1e\r\n" + fields + "}\r\n0\r\n\r\n")) {
      Peer.Outcome outcome =
          exchange(peer -> {
            peer.readRequest();
            peer.write("HTTP/1.1 401 Unauthorized\r\n" + rest);
            assertEquals(-1, peer.socket().getInputStream().read());
          });
      UpgradeRefusedException refusal =
          assertInstanceOf(UpgradeRefusedException.class, outcome.end());
      assertEquals(401, refusal.status());
      outcome.assertEnd("revoked");
    }
  }

  @Test
  void echoedTokenIsNotQuoted() throws Exception {
    String body = "{\"error\":{\"message\":\"bad tenure-token-s3cret\"}}";
    Peer.Outcome outcome = respond("HTTP/1.1 401 No\r\n\r\n" + body);
    assertEquals("it refused the WebSocket with HTTP 401", outcome.end().getMessage());
  }

  @Test
  void tlsPortIsNoProxy() throws Exception {
    String body = "{\"error\":{\"message\":\"this port speaks TLS\"}}";
    String error = respond("HTTP/1.1 400 No\r\n\r\n" + body).end().getMessage();
    assertEquals("it refused the WebSocket with HTTP 400: this port speaks TLS", error);
  }

  @Test
  void failedUpgradeNamesItsCause() throws Exception {
    respond("HTTP/1.0 400 Bad Request\r\n\r\n<html>").assertEnd("proxy must forward WebSocket");
    respond("HTTP/1.1 101 OK\r\n\r\n").assertEnd("Sec-WebSocket-Accept");
    respond("\25\3\3\0\2\2\62").assertEnd("https://");
  }

  private static void assertEndsLink(String bytes, String words) throws Exception {
    Peer.Outcome outcome =
        exchange(peer -> {
          peer.accept();
          peer.write(frame(0x81, "{}") + bytes);
          peer.socket().shutdownOutput();
          peer.socket().getInputStream().transferTo(OutputStream.nullOutputStream());
        });
    outcome.assertEnd(words);
    assertEquals(List.of("{}"), outcome.messages());
  }

  private static Peer.Outcome respond(String response) throws Exception {
    return exchange(peer -> {
      peer.readRequest();
      peer.write(response);
    });
  }

  private static Peer.Outcome exchange(Peer.Script script) throws Exception {
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      Endpoint endpoint = new Endpoint(false, "localhost", server.getLocalPort(), "");
      return Peer.exchange(server, new Access(List.of(endpoint), null, null), script);
    }
  }
}
