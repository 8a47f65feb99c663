package tenure.internal.config;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The settings that a program passes. For a null field, its variable applies. */
public final class Options {
  /** Members of one cluster. An entry may list several, separated by commas. */
  public @Nullable List<String> endpoints;

  /** The path of an access file. */
  public @Nullable String accessFile;

  /** The path of the cluster's CA. */
  public @Nullable String ca;

  /** The path of a client certificate. */
  public @Nullable String cert;

  /** The path of that certificate's key. */
  public @Nullable String key;

  /** The path of a file with a bearer token. */
  public @Nullable String tokenFile;

  /** A bearer token. */
  public @Nullable String token;

  /** The namespace. */
  public @Nullable String namespace;

  /** The holder's name. */
  public @Nullable String holder;

  /** How long to wait for a missing access file, in milliseconds. */
  public long accessFileWaitMs;

  /** The environment variables. */
  public Map<String, String> environment = System.getenv();
}
