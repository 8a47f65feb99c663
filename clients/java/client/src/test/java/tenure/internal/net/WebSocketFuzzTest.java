package tenure.internal.net;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import tenure.internal.config.Endpoint;
import tenure.internal.json.Fuzz;

/** Any input must give a result or an IOException, however the network splits it. */
class WebSocketFuzzTest {
  @Test
  void framesSurviveSplitsAndDamage() {
    Fuzz.run(random -> {
      List<String> sent = new ArrayList<>();
      String stream = message(random, sent) + message(random, sent);
      assertEquals(sent, decode(stream, random.nextInt(1, 40)));
      String damaged = Fuzz.mutate(random, stream, "\0\1\176\177\200\201\210\211\377");
      assertEquals(decode(damaged, 1 << 20), decode(damaged, random.nextInt(1, 40)));
    });
  }

  @Test
  void upgradesSurviveSplitsAndDamage() {
    Fuzz.run(random -> {
      Upgrade upgrade = new Upgrade();
      byte[] request = upgrade.request(new Endpoint(false, "localhost", 1, ""), null);
      String accepted = Peer.acceptance(new String(request, ISO_8859_1));
      List<String> responses =
          List.of(
              accepted,
              "HTTP/1.1 401 No\r\nContent-Length: 24\r\n\r\n{\"error\":{\"message\":\"\"}}",
              "HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n");
      String response = Fuzz.mutate(random, responses.get(random.nextInt(3)), "\r\n: 019f-");
      if (accepts(upgrade, response, random.nextInt(1, 40))) {
        assertTrue(response.contains(accepted.substring(accepted.lastIndexOf(' ')).strip()));
      } else {
        assertNotEquals(accepted, response);
      }
    });
  }

  private static boolean accepts(Upgrade upgrade, String response, int pieceBytes) {
    try {
      for (ByteBuffer piece : split(response, pieceBytes)) {
        if (upgrade.read(piece)) {
          return true;
        }
      }
      upgrade.end();
      return false;
    } catch (IOException refused) {
      return false;
    }
  }

  /** Returns the fragments of one message, with pings between them. */
  private static String message(Random random, List<String> sent) {
    StringBuilder stream = new StringBuilder();
    StringBuilder whole = new StringBuilder();
    int last = random.nextInt(3);
    for (int i = 0; i <= last; i++) {
      if (random.nextBoolean()) {
        stream.append(Peer.frame(0x89, "?"));
        sent.add("9 ?");
      }
      String part =
          Integer.toString(random.nextInt(1_000))
              .repeat(random.nextInt(random.nextInt(8) == 0 ? 100 : 3));
      stream.append(Peer.frame((i == last ? 0x80 : 0) | (i == 0 ? 1 : 0), part));
      whole.append(part);
    }
    sent.add("1 " + whole);
    return stream.toString();
  }

  private static List<String> decode(String stream, int pieceBytes) {
    Frames frames = new Frames();
    ByteQueue input = new ByteQueue();
    List<String> events = new ArrayList<>();
    try {
      for (ByteBuffer piece : split(stream, pieceBytes)) {
        input.reserve(piece.remaining()).put(piece);
        for (var frame = frames.decode(input); frame != null; frame = frames.decode(input)) {
          events.add(frame.opcode() + " " + frame.text());
        }
      }
    } catch (IOException e) {
      events.add(e.toString());
    }
    return events;
  }

  private static List<ByteBuffer> split(String stream, int pieceBytes) {
    byte[] bytes = stream.getBytes(ISO_8859_1);
    List<ByteBuffer> pieces = new ArrayList<>();
    for (int start = 0; start < bytes.length; start += pieceBytes) {
      pieces.add(ByteBuffer.wrap(bytes, start, Math.min(pieceBytes, bytes.length - start)));
    }
    return pieces;
  }
}
