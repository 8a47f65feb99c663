package tenure;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import tenure.testing.TestServer;

/** Forwards connections to a test server, and cuts them on request. */
final class Relay implements AutoCloseable {
  private final ServerSocket listener = new ServerSocket(0, 0, InetAddress.getLoopbackAddress());
  private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();

  @SuppressWarnings("FutureReturnValueIgnored") // Its threads end when their sockets close.
  Relay(TestServer server) throws IOException {
    URI target = URI.create("http://" + server.endpoint());
    Steps.inThread(() -> {
      while (true) {
        Socket client = listener.accept();
        Socket member = new Socket(target.getHost(), target.getPort());
        sockets.addAll(List.of(client, member));
        Steps.inThread(() -> client.getInputStream().transferTo(member.getOutputStream()));
        Steps.inThread(() -> member.getInputStream().transferTo(client.getOutputStream()));
      }
    });
  }

  /** Has a name, so that each reconnect needs a lookup. */
  List<String> endpoints() {
    return List.of("localhost:" + listener.getLocalPort());
  }

  void cut() throws IOException {
    for (Socket socket : List.copyOf(sockets)) {
      socket.close();
    }
  }

  @Override
  public void close() throws IOException {
    listener.close();
    cut();
  }
}
