package tenure.internal.net;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.util.Objects;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import tenure.internal.config.Access;
import tenure.internal.config.Endpoint;
import tenure.internal.json.Json;
import tenure.internal.json.JsonException;
import tenure.internal.json.JsonObject;

/**
 * A non-blocking WebSocket that carries JSON objects. One thread owns it, and sets all timeouts.
 *
 * <pre>
 * send() → Frames → output → flush() → TlsLayer → socket
 * socket → ready() → TlsLayer → input → Upgrade, then Frames → Listener
 * </pre>
 */
public final class WebSocket {
  private static final int READ_BYTES_MIN = 16 << 10;
  private static final int WRITE_BYTES_MAX = 256 << 10;
  private static final int UNSENT_BYTES_MAX = 64 << 20;
  private static final short NORMAL_CLOSURE = 1000;

  /** Enough for the replies that arrive during a pause, but a flood cannot starve the timers. */
  private static final int READS_PER_TURN = 16;

  /** Receives a connection's events, during {@link #ready} and {@link #flush}. */
  public interface Listener {
    /** Reports that the peer has accepted the upgrade. */
    void opened();

    /** Delivers a message. A {@link JsonException} from this method ends the connection. */
    void message(JsonObject frame);

    /** Reports the end, once, unless {@link WebSocket#close} has caused it. */
    void closed(IOException cause);
  }

  private final SocketChannel channel;
  private final SelectionKey key;
  private final @Nullable TlsLayer tls;
  private final Listener listener;
  private final ByteQueue input = new ByteQueue();
  private final ByteQueue output = new ByteQueue();
  private final Frames frames = new Frames();

  /** Null after the peer has accepted the upgrade. */
  private @Nullable Upgrade upgrade;

  /** After a failed write, reads continue to the end, because answers may have arrived. */
  private boolean canWrite = true;

  private boolean isClosed;
  private long reads;

  private WebSocket(SelectionKey key, @Nullable TlsLayer tls, Upgrade upgrade, Listener listener) {
    this.channel = (SocketChannel) key.channel();
    this.key = key;
    this.tls = tls;
    this.upgrade = upgrade;
    this.listener = listener;
  }

  /** Starts to connect to one address. The result is also the attachment of its selection key. */
  public static WebSocket connect(
      Selector selector,
      Endpoint endpoint,
      InetSocketAddress address,
      Access access,
      Listener listener)
      throws IOException {
    TlsLayer tls =
        endpoint.tls() ? new TlsLayer(Objects.requireNonNull(access.tls()), endpoint) : null;
    Upgrade upgrade = new Upgrade();
    byte[] request = upgrade.request(endpoint, access.token());
    SocketChannel channel = SocketChannel.open();
    try {
      channel.configureBlocking(false);
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      int interest = channel.connect(address) ? SelectionKey.OP_WRITE : SelectionKey.OP_CONNECT;
      SelectionKey key = channel.register(selector, interest);
      WebSocket socket = new WebSocket(key, tls, upgrade, listener);
      socket.output.reserve(request.length).put(request);
      key.attach(socket);
      return socket;
    } catch (IOException | RuntimeException e) {
      channel.close();
      // An IPv6 address in a JVM without IPv6 causes an unchecked exception.
      throw e instanceof IOException failure ? failure : new IOException(e);
    }
  }

  /** Handles the selected key. */
  public void ready() {
    try {
      if (isClosed || !channel.finishConnect()) {
        return;
      }
      boolean hasMore = key.isReadable();
      for (int i = 0; i < READS_PER_TURN && hasMore && !isClosed; i++) {
        hasMore = read() >= READ_BYTES_MIN;
      }
      if (!isClosed && (upgrade != null || key.isWritable())) {
        write();
      }
    } catch (JsonException e) {
      fail(new IOException("it sent an unreadable message: " + e.getMessage(), e));
    } catch (IOException e) {
      fail(e);
    } catch (RuntimeException | Error e) {
      // A reply may be lost, as with a full heap. Only the end of the link makes its call retry.
      fail(new IOException("the client could not handle a message", e));
      throw e;
    }
  }

  /** Buffers a message until the next {@link #flush}. */
  public void send(String json) {
    enqueue(Frames.TEXT, ByteBuffer.wrap(json.getBytes(UTF_8)));
  }

  /** Buffers a ping. Only {@link #reads} shows the pong. */
  public void ping() {
    enqueue(Frames.PING, ByteBuffer.allocate(0));
  }

  /** Returns how often bytes have arrived. */
  public long reads() {
    return reads;
  }

  /** Writes the buffered frames together. {@link #ready} writes what does not fit now. */
  public void flush() {
    try {
      if (!isClosed && upgrade == null) {
        write();
      }
    } catch (IOException e) {
      fail(e);
    }
  }

  /** Writes what fits, and closes the connection. The listener gets no further event. */
  public void close() {
    if (isClosed) {
      return;
    }
    enqueue(Frames.CLOSE, ByteBuffer.allocate(Short.BYTES).putShort(0, NORMAL_CLOSURE));
    isClosed = true;
    try (channel) {
      if (channel.isConnected()) {
        if (tls != null) {
          tls.encrypt(output);
          tls.close();
        }
        write();
      }
    } catch (IOException _) {
      // The peer learns of the end from TCP instead.
    }
  }

  private void enqueue(int opcode, ByteBuffer payload) {
    if (!isClosed && upgrade == null) {
      Frames.encode(opcode, payload, output);
    }
  }

  private int read() throws IOException {
    ByteQueue received = tls == null ? input : tls.received;
    int count = channel.read(received.reserve(READ_BYTES_MIN));
    if (count > 0) {
      reads++;
    }
    if (tls == null) {
      deliver();
    }
    while (tls != null && !isClosed && tls.decrypt(input)) {
      deliver();
    }
    if (count < 0 || (tls != null && tls.hasPeerClosed())) {
      if (upgrade != null) {
        upgrade.end();
      }
      throw new EOFException("it closed the connection");
    }
    return count;
  }

  private void deliver() throws IOException {
    if (upgrade != null) {
      ByteBuffer bytes = input.peek();
      boolean isAccepted = upgrade.read(bytes);
      input.drop(bytes.position());
      if (!isAccepted) {
        return;
      }
      upgrade = null;
      listener.opened();
    }
    while (!isClosed) {
      Frames.Frame frame = frames.decode(input);
      if (frame == null) {
        return;
      }
      switch (frame.opcode()) {
        case Frames.PING -> enqueue(Frames.PONG, frame.payload());
        case Frames.PONG -> {}
        case Frames.CLOSE -> throw new EOFException("it closed the session" + closeReason(frame));
        default -> listener.message(Json.parseObject(frame.text()));
      }
    }
  }

  private static String closeReason(Frames.Frame frame) throws ProtocolException {
    if (frame.payload().remaining() < Short.BYTES) {
      return "";
    }
    int code = Short.toUnsignedInt(frame.payload().getShort());
    return (": " + code + " " + frame.text()).strip();
  }

  private void write() throws IOException {
    if (tls != null) {
      tls.encrypt(output);
    }
    ByteQueue unsent = tls == null ? output : tls.unsent;
    if (canWrite && unsent.size() > 0) {
      try {
        // The JDK copies all that it is offered, however little the socket takes.
        unsent.drop(channel.write(unsent.peek().limit(Math.min(unsent.size(), WRITE_BYTES_MAX))));
      } catch (IOException e) {
        canWrite = false;
      }
    }
    if (!key.isValid() || unsent.size() > UNSENT_BYTES_MAX) {
      throw new IOException("the connection accepts no more data");
    }
    boolean hasMore = canWrite && unsent.size() > 0;
    key.interestOps(SelectionKey.OP_READ | (hasMore ? SelectionKey.OP_WRITE : 0));
  }

  private void fail(IOException cause) {
    if (!isClosed) {
      close();
      listener.closed(cause instanceof SSLException error ? TlsLayer.explain(error) : cause);
    }
  }
}
