package tenure.jetcd;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.ClientBuilder;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.grpc.stub.StreamObserver;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;

/**
 * Takes a lock through jetcd, as docs/reference/etcd.md recommends. programs.py describes the
 * arguments, the variables and the lines of input and output.
 */
public final class Main {
  private Main() {}

  public static void main(String[] arguments) throws Exception {
    // jetcd's threads would keep the process alive after an error.
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> exit(error.toString()));
    lock(connect(), ByteSequence.from(arguments[1], UTF_8));
    System.exit(0);
  }

  private static Client connect() throws Exception {
    ClientBuilder builder =
        Client.builder()
            .endpoints(System.getenv("ETCDCTL_ENDPOINTS").split(",", -1))
            .retryMaxAttempts(5);
    String ca = System.getenv("ETCDCTL_CACERT");
    if (ca != null) {
      builder
          .sslContext(tls -> tls.trustManager(new File(ca)))
          .user(ByteSequence.from(System.getenv("ETCDCTL_USER"), UTF_8))
          .password(ByteSequence.from(System.getenv("ETCDCTL_PASSWORD"), UTF_8));
    }
    return builder.build();
  }

  private static void lock(Client client, ByteSequence name) throws Exception {
    long ttl = Long.parseLong(System.getenv("LEASE_TTL"));
    long lease = client.getLeaseClient().grant(ttl).get().getID();
    client.getLeaseClient().keepAlive(lease, new LossObserver());
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    while (input.readLine() != null) {
      ByteSequence key = client.getLockClient().lock(name, lease).get().getKey();
      long token = client.getKVClient().get(key).get().getKvs().get(0).getCreateRevision();
      System.out.println("holds " + token);
      input.readLine();
      client.getLockClient().unlock(key).get();
      System.out.println("released");
    }
  }

  private static void exit(String reason) {
    System.err.println(reason);
    System.exit(1);
  }

  /** Exits when the lease has ended. After other errors, jetcd opens a new stream. */
  private static final class LossObserver implements StreamObserver<LeaseKeepAliveResponse> {
    @Override
    public void onNext(LeaseKeepAliveResponse response) {}

    @Override
    public void onError(Throwable error) {
      System.err.println("keep-alive: " + error);
      if (error instanceof EtcdException known && known.getErrorCode() == ErrorCode.NOT_FOUND) {
        exit("the lease has ended");
      }
    }

    @Override
    public void onCompleted() {
      exit("the lease has expired");
    }
  }
}
