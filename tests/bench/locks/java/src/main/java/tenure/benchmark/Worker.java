package tenure.benchmark;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import javax.net.ssl.TrustManagerFactory;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import tenure.Lease;
import tenure.Tenure;

/** The worker for Java. workers.py describes the arguments, the input and the output. */
public final class Worker {
  private interface Library {
    /** Takes a lock, waits for its release, and returns its token. */
    long cycle(String name) throws InterruptedException;
  }

  private Worker() {}

  public static void main(String[] arguments) throws Exception {
    // The threads of the pool and of Redisson would keep a failed worker alive.
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    if (!System.getenv().getOrDefault("ROLE", "").isEmpty()) {
      lead(arguments[2]);
      return;
    }
    Library library = arguments[0].equals("tenure") ? tenure() : redisson(arguments[1]);
    int threads = Integer.parseInt(System.getenv().getOrDefault("THREADS", "1"));
    ExecutorService pool = Executors.newFixedThreadPool(threads);
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      double seconds = Double.parseDouble(line);
      long start = System.nanoTime();
      List<Callable<String>> rounds = new ArrayList<>();
      for (int thread = 0; thread < threads; thread++) {
        String name = arguments[2] + "-" + thread;
        rounds.add(() -> round(library, name, start, seconds));
      }
      for (Future<String> round : pool.invokeAll(rounds)) {
        System.out.println(round.get());
      }
    }
    System.exit(0);
  }

  private static String round(Library library, String name, long start, double seconds)
      throws InterruptedException {
    StringJoiner samples = new StringJoiner(",", "[", "]");
    long nanos = 0;
    while (nanos < seconds * 1e9) {
      long token = library.cycle(name);
      nanos = System.nanoTime() - start;
      samples.add("[" + nanos + "e-9," + token + "]");
    }
    return samples.toString();
  }

  private static void lead(String name) throws Exception {
    Tenure client = Tenure.connect();
    Runtime.getRuntime().addShutdownHook(new Thread(client::close));
    client
        .lead(
            name,
            _ -> {
              System.out.println();
              Thread.sleep(3_600_000);
            })
        .await();
  }

  private static Library tenure() throws InterruptedException {
    Tenure client = Tenure.builder().connect();
    return name -> {
      Lease lease = client.lock(name);
      lease.release();
      return lease.token();
    };
  }

  private static Library redisson(String address) throws Exception {
    KeyStore roots = KeyStore.getInstance(KeyStore.getDefaultType());
    roots.load(null, null);
    try (InputStream ca = new FileInputStream(System.getenv("REDIS_CA"))) {
      roots.setCertificateEntry(
          "ca", CertificateFactory.getInstance("X.509").generateCertificate(ca));
    }
    TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(roots);
    Config config = new Config();
    config.setSslTrustManagerFactory(trust);
    config.useSingleServer().setAddress("rediss://" + address);
    RedissonClient client = Redisson.create(config);
    return name -> {
      RLock lock = client.getLock(name);
      lock.lock();
      try {
        return 0;
      } finally {
        lock.unlock();
      }
    };
  }
}
