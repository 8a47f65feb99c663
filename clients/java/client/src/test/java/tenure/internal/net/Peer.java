package tenure.internal.net;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.Selector;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import tenure.internal.config.Access;
import tenure.internal.json.JsonObject;

/** The server's side of one connection, with blocking calls and its own code for frames. */
record Peer(Socket socket) {
  interface Script {
    void run(Peer peer) throws Exception;
  }

  /** What the client saw. */
  record Outcome(List<String> messages, IOException end) {
    void assertEnd(String words) {
      assertTrue(end.toString().contains(words), end.toString());
    }
  }

  /** Runs a script against a client that echoes each message, until the connection ends. */
  static Outcome exchange(ServerSocket server, Access access, Script script) throws Exception {
    FutureTask<Boolean> serving =
        new FutureTask<>(() -> {
          try (Socket socket = server.accept()) {
            socket.setTcpNoDelay(true);
            script.run(new Peer(socket));
          }
          return true;
        });
    Thread thread = new Thread(serving);
    thread.setDaemon(true);
    thread.start();
    Recorder client = new Recorder();
    try (Selector selector = Selector.open()) {
      InetSocketAddress address = (InetSocketAddress) server.getLocalSocketAddress();
      WebSocket socket =
          WebSocket.connect(selector, access.endpoints().get(0), address, access, client);
      int echoed = 0;
      while (client.ends.isEmpty()) {
        assertFalse(Thread.interrupted(), "the test has timed out");
        selector.select(key -> socket.ready());
        while (echoed < client.messages.size()) {
          socket.send(client.messages.get(echoed++));
        }
        socket.flush();
      }
    }
    serving.get();
    assertEquals(1, client.ends.size());
    return new Outcome(client.messages, client.ends.get(0));
  }

  String readRequest() throws IOException {
    StringBuilder request = new StringBuilder();
    while (request.indexOf("\r\n\r\n") < 0) {
      request.append((char) new DataInputStream(socket.getInputStream()).readUnsignedByte());
    }
    return request.toString();
  }

  static String acceptance(String request) throws IOException {
    String key = request.replaceFirst("(?s).*Sec-WebSocket-Key: (\\S+).*", "$1");
    return "HTTP/1.1 101 OK\r\nsec-websocket-accept: " + Upgrade.accept(key) + "\r\n\r\n";
  }

  void accept() throws IOException {
    write(acceptance(readRequest()));
  }

  /** Here and in {@link #frame}, a character stands for a byte. */
  void write(String bytes) throws IOException {
    socket.getOutputStream().write(bytes.getBytes(ISO_8859_1));
  }

  static String frame(int flags, String payload) {
    return header(flags, payload.length()) + payload;
  }

  static String header(int flags, long length) {
    ByteBuffer header = ByteBuffer.allocate(10).put((byte) flags);
    if (length >>> 16 != 0) {
      header.put((byte) 127).putLong(length);
    } else if (length > 125) {
      header.put((byte) 126).putShort((short) length);
    } else {
      header.put((byte) length);
    }
    return ISO_8859_1.decode(header.flip()).toString();
  }

  void expect(int flags, String text) throws IOException {
    DataInputStream in = new DataInputStream(socket.getInputStream());
    assertEquals(flags, in.read());
    int length = in.read() - 0x80;
    if (length > 125) {
      length = length == 126 ? in.readUnsignedShort() : (int) in.readLong();
    }
    byte[] mask = in.readNBytes(4);
    byte[] payload = in.readNBytes(length);
    for (int i = 0; i < length; i++) {
      payload[i] = (byte) (payload[i] ^ mask[i % 4]);
    }
    assertArrayEquals(text.getBytes(UTF_8), payload);
  }

  /** Sends a message of this many bytes, and expects it back. */
  void roundTrip(int bytes) throws IOException {
    String message = "{\"a\":\"" + "x".repeat(bytes - 8) + "\"}";
    write(frame(0x81, message));
    expect(0x81, message);
  }

  private static final class Recorder implements WebSocket.Listener {
    final List<String> messages = new ArrayList<>();
    final List<IOException> ends = new ArrayList<>();

    @Override
    public void opened() {}

    @Override
    public void message(JsonObject frame) {
      messages.add(frame.toString());
    }

    @Override
    public void closed(IOException cause) {
      ends.add(cause);
    }
  }
}
