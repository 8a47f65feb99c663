package tenure.internal.config;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A member or a proxy. An IPv6 host has no brackets. The prefix is empty or starts with "/". */
public record Endpoint(boolean tls, String host, int port, String prefix) {
  private static final int PORT_DEFAULT = 7400;

  /** The prefix is a path that needs no escaping, and that no proxy normalizes. */
  private static final Pattern FORM =
      Pattern.compile(
          "(?:(?:http|ws)(?<tls>s)?://)?"
              + "(?:(?<name>[\\w.-]+)|\\[(?<ipv6>\\p{XDigit}*:[\\p{XDigit}:.]+(?:%[\\w.-]+)?)])"
              + "(?::(?<port>\\d{1,5}))?"
              + "(?<prefix>(?:/(?!\\.\\.?(?:/|$))[\\w.~-]+)*+)/?");

  /** Exceeds the limit of DNS. Refusing it also keeps a pasted token from the resolver. */
  private static final Pattern LONG_LABEL = Pattern.compile("[^.]{64}");

  private static final String OCTET = "(25[0-5]|2[0-4]\\d|1?\\d?\\d)";
  private static final Pattern IPV4 = Pattern.compile(OCTET + "(\\." + OCTET + "){3}");

  /** Parses a list. Errors quote no entry, because it may contain a password. */
  static List<Endpoint> parseAll(List<String> texts, String setting) {
    List<Endpoint> endpoints = new ArrayList<>();
    for (String text : String.join(",", texts).split(",", -1)) {
      Endpoint endpoint = parse(text.strip());
      if (endpoint == null || endpoint.port < 1 || endpoint.port > 65_535) {
        throw new IllegalArgumentException(
            "%s: entry %d is not an endpoint: write HOST:PORT, or https://HOST:PORT for TLS"
                .formatted(setting, endpoints.size() + 1));
      }
      endpoints.add(endpoint);
    }
    return List.copyOf(endpoints);
  }

  private static @Nullable Endpoint parse(String text) {
    Matcher parts = FORM.matcher(text);
    if (!parts.matches()) {
      return null;
    }
    String host = parts.group(parts.group("name") == null ? "ipv6" : "name");
    if (LONG_LABEL.matcher(host).find()) {
      return null;
    }
    int port = parts.group("port") == null ? PORT_DEFAULT : Integer.parseInt(parts.group("port"));
    return new Endpoint(parts.group("tls") != null, host, port, parts.group("prefix"));
  }

  /** Returns whether the host is an IP address, which needs no lookup. */
  public boolean isAddress() {
    return host.contains(":") || IPV4.matcher(host).matches();
  }

  /** Whether no other machine can read the traffic. */
  boolean isPrivate() {
    try {
      return tls
          || host.equalsIgnoreCase("localhost")
          || (isAddress() && InetAddress.getAllByName(host)[0].isLoopbackAddress());
    } catch (UnknownHostException e) {
      return false;
    }
  }

  /** Returns {@code HOST:PORT}. */
  public String authority() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }

  @Override
  public String toString() {
    return (tls ? "https://" : "") + authority() + prefix;
  }
}
