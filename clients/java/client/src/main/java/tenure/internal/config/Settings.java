package tenure.internal.config;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A client's configuration: options first, then the variables and the access file. The endpoints,
 * certificates and token each follow their files separately, so one hung file delays no other.
 */
public final class Settings {
  private final Environment environment;

  /** The values that come from files. Only the constructor adds to it. */
  private final List<Refreshed<?>> followed = new ArrayList<>();

  private final @Nullable String namespace;
  private final @Nullable String holder;
  private final Supplier<List<Endpoint>> endpoints;
  private final @Nullable Supplier<Tls> tls;
  private final @Nullable Supplier<String> token;

  private Settings(Options options, Environment environment) {
    this.environment = environment;
    AccessFile file = readAccessFile(options, environment);
    if (file != null) {
      environment.checkBeside(file, options);
    }
    SettingFile cert = environment.file(options.cert, "the option certificate", "TENURE_CERT");
    namespace = environment.namespace(options.namespace, file);
    holder = environment.holder(options.holder);
    token = chooseToken(options, cert == null ? file : null);
    endpoints = chooseEndpoints(options.endpoints, file);
    requirePrivate(endpoints.get());
    tls = chooseTls(options, cert, file);
  }

  /** Reads the files. A mistake causes an IllegalArgumentException that quotes no secret. */
  public static Settings load(Options options, Consumer<String> warn) {
    Environment environment = new Environment(options.environment, warn);
    environment.check();
    return new Settings(options, environment);
  }

  private static @Nullable AccessFile readAccessFile(Options options, Environment environment) {
    String variable = "TENURE_ACCESS_FILE";
    String given = options.accessFile;
    if (given == null && environment.get(variable).isEmpty()) {
      return null;
    }
    String setting = given == null ? variable : "the option accessFile";
    String path = given == null ? environment.get(variable) : given;
    AccessFile.await(setting, path, options.accessFileWaitMs, environment::warn);
    return AccessFile.read(new SettingFile(setting, path));
  }

  /** Returns {@code HOST:PID:RANDOM}, which tells an operator where a holder runs. May block. */
  public static String generatedHolder() {
    String random = HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt());
    return hostName() + ":" + ProcessHandle.current().pid() + ":" + random;
  }

  private static String hostName() {
    // The JDK also looks the name up, which can take seconds or fail.
    Path kernel = Path.of("/proc/sys/kernel/hostname");
    try {
      return Files.exists(kernel)
          ? Files.readString(kernel).strip()
          : InetAddress.getLocalHost().getHostName();
    } catch (IOException e) {
      return "localhost";
    }
  }

  /** Returns the namespace, in composed form. */
  public String namespace() {
    return namespace == null ? "default" : namespace;
  }

  /** Returns whether an option, a variable or the access file names the namespace. */
  public boolean hasChosenNamespace() {
    return namespace != null;
  }

  /** Returns the holder that an option or a variable names, in composed form. */
  public @Nullable String holder() {
    return holder;
  }

  /** Returns the last good endpoints and credentials, without blocking. */
  public Access access() {
    return new Access(
        endpoints.get(), tls == null ? null : tls.get(), token == null ? null : token.get());
  }

  /** Reads the files again, and then runs {@code done} on any thread. A read can hang. */
  public void refresh(Runnable done) {
    AtomicInteger pending = new AtomicInteger(followed.size() + 1);
    Runnable countDown =
        () -> {
          if (pending.decrementAndGet() == 0) {
            done.run();
          }
        };
    for (Refreshed<?> value : followed) {
      value.refresh(countDown);
    }
    countDown.run();
  }

  private <T> Supplier<T> follow(String noun, T first, UnaryOperator<T> read) {
    UnaryOperator<T> readOrKeep =
        previous -> {
          try {
            return read.apply(previous);
          } catch (IllegalArgumentException e) {
            environment.warn("keeping the previous " + noun + ", because " + e.getMessage());
            return previous;
          }
        };
    Refreshed<T> value = new Refreshed<>(first, readOrKeep);
    followed.add(value);
    return value::get;
  }

  private @Nullable Supplier<String> chooseToken(Options options, @Nullable AccessFile file) {
    if (options.token != null) {
      return fixedToken(options.token, "the option token");
    }
    if (options.tokenFile == null && !environment.get("TENURE_CREDENTIAL").isEmpty()) {
      return fixedToken(environment.get("TENURE_CREDENTIAL"), "TENURE_CREDENTIAL");
    }
    SettingFile source =
        environment.file(options.tokenFile, "the option tokenFile", "TENURE_TOKEN_FILE");
    if (source != null && source.isPipe()) {
      return fixedToken(source.read(), source.toString());
    }
    if (source != null) {
      return follow("token", readToken(source, ""), previous -> readToken(source, previous));
    }
    if (file != null && file.source().isPipe()) {
      return fixedToken(file.token(), "the token in " + file);
    }
    return file == null
        ? null
        : follow("token", file.token(), previous -> file.readAgain().token());
  }

  private static String readToken(SettingFile source, String previous) {
    String current = Tokens.checked(source.readSecret(), source.toString());
    Tokens.requireComplete(current, previous, source);
    return current;
  }

  private Supplier<String> fixedToken(String text, String setting) {
    String fixed = Tokens.checked(text, setting);
    if (Tokens.isJwt(fixed)) {
      environment.warn(
          setting
              + " is a JWT that the client cannot replace, so its leases end when it expires: put"
              + " it in a file that is renewed, and set TENURE_TOKEN_FILE to that path");
    }
    return () -> fixed;
  }

  private Supplier<List<Endpoint>> chooseEndpoints(
      @Nullable List<String> given, @Nullable AccessFile file) {
    String variable = "TENURE_ENDPOINTS";
    if (given == null && file != null && environment.get(variable).isEmpty()) {
      return follow("endpoints", file.endpoints(), previous -> readEndpoints(file));
    }
    String fallback = environment.has(variable) ? environment.get(variable) : "127.0.0.1";
    List<Endpoint> fixed =
        given == null
            ? Endpoint.parseAll(List.of(fallback), variable)
            : Endpoint.parseAll(given, "endpoints");
    return () -> fixed;
  }

  private List<Endpoint> readEndpoints(AccessFile first) {
    List<Endpoint> current = first.readAgain().endpoints();
    requirePrivate(current);
    for (Endpoint endpoint : current) {
      if (first.endpoints().stream().noneMatch(old -> old.tls() == endpoint.tls())) {
        throw new IllegalArgumentException(
            first + " changes the use of TLS: restart the program for that");
      }
    }
    return current;
  }

  private void requirePrivate(List<Endpoint> targets) {
    for (Endpoint endpoint : targets) {
      if (token != null && !endpoint.isPrivate()) {
        throw new IllegalArgumentException(
            "sending a token to another machine requires TLS: write https://" + endpoint);
      }
    }
  }

  private @Nullable Supplier<Tls> chooseTls(
      Options options, @Nullable SettingFile cert, @Nullable AccessFile file) {
    SettingFile ca = environment.file(options.ca, "the option ca", "TENURE_CA");
    SettingFile key = environment.file(options.key, "the option key", "TENURE_KEY");
    if ((cert == null) != (key == null)) {
      throw new IllegalArgumentException(
          "a certificate needs its key: set both (TENURE_CERT and TENURE_KEY), or neither");
    }
    if (endpoints.get().stream().anyMatch(Endpoint::tls)) {
      Tls first = Tls.load(readCas(ca, file), cert, key, null);
      return follow("certificates", first, last -> Tls.load(readCas(ca, file), cert, key, last));
    }
    if (ca != null || cert != null) {
      throw new IllegalArgumentException(
          "certificates are set, but no endpoint uses TLS: unset them, or write https://"
              + endpoints.get().get(0));
    }
    return null;
  }

  private static List<X509Certificate> readCas(
      @Nullable SettingFile ca, @Nullable AccessFile file) {
    if (ca != null) {
      return Pem.certificates(ca.read(), ca.toString());
    }
    List<X509Certificate> cas = file == null ? List.of() : file.readAgain().cas();
    if (cas.isEmpty()) {
      throw new IllegalArgumentException(
          "an https endpoint needs the cluster's CA: give its path as ca, or in TENURE_CA");
    }
    return cas;
  }
}
