package tenure.internal.config;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A file that a setting names. Errors are IllegalArgumentExceptions that name the setting. They
 * have neither the content nor the path, not even in a cause, because the path may be a secret.
 */
public final class SettingFile {
  private static final int BYTES_MAX = 4 << 20;

  private final String setting;
  private final Path file;

  /** The content of a pipe, which can be read only once. Null for a regular file. */
  private final @Nullable String piped;

  SettingFile(String setting, String path) {
    this.setting = setting;
    this.file = parsePath(setting, path);
    this.piped = Files.isRegularFile(file) ? null : read();
  }

  /** Like {@link Path#of}, whose own error would quote the value. */
  public static Path parsePath(String setting, String path) {
    try {
      return Path.of(path);
    } catch (InvalidPathException e) {
      throw unreadable(setting, e.getReason());
    }
  }

  /** Returns the path, which no message may show. */
  Path path() {
    return file;
  }

  boolean isPipe() {
    return piped != null;
  }

  /** Returns the text without a byte-order mark. */
  String read() {
    if (piped != null) {
      return piped;
    }
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(BYTES_MAX);
      if (bytes.length == BYTES_MAX) {
        throw new IllegalArgumentException(this + " must be smaller than 4 MiB");
      }
      String text = UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
      return text.startsWith("\ufeff") ? text.substring(1) : text;
    } catch (CharacterCodingException e) {
      throw new IllegalArgumentException(this + " is not UTF-8; save it as UTF-8", e);
    } catch (IOException e) {
      throw unreadable(setting, causeOf(e));
    }
  }

  /** Like {@link #read}, for a file to which other users must have no access. */
  String readSecret() {
    Set<PosixFilePermission> mode = isPipe() ? Set.of() : permissions();
    if (mode.contains(PosixFilePermission.GROUP_WRITE)
        || mode.contains(PosixFilePermission.OTHERS_WRITE)) {
      throw new IllegalArgumentException("other users can change " + this + ": use chmod 600");
    }
    if (mode.contains(PosixFilePermission.OTHERS_READ) && isReachable()) {
      throw new IllegalArgumentException(
          "every user can read " + this + ": use chmod 600, or 640 with a group");
    }
    return read();
  }

  /**
   * Whether every user can enter the file's folders. A container has no other users, and its
   * secrets are mounted read-only. So is a sandbox of systemd, which has INVOCATION_ID.
   */
  private boolean isReachable() {
    try {
      Path real = file.toRealPath();
      for (Path folder = real.getParent(); folder != null; folder = folder.getParent()) {
        if (!Files.getPosixFilePermissions(folder).contains(PosixFilePermission.OTHERS_EXECUTE)) {
          return false;
        }
      }
      return !Files.getFileStore(real).isReadOnly() || System.getenv("INVOCATION_ID") != null;
    } catch (IOException e) {
      throw unreadable(setting, causeOf(e));
    }
  }

  private Set<PosixFilePermission> permissions() {
    try {
      return Files.getPosixFilePermissions(file);
    } catch (UnsupportedOperationException e) {
      return Set.of(); // Windows has access control lists instead.
    } catch (IOException e) {
      throw unreadable(setting, causeOf(e));
    }
  }

  private static IllegalArgumentException unreadable(String setting, @Nullable String cause) {
    return new IllegalArgumentException(setting + " must be a file's path: " + cause);
  }

  /** The message of a FileSystemException has the path, and two of its kinds have no reason. */
  private static @Nullable String causeOf(IOException error) {
    return switch (error) {
      case NoSuchFileException _ -> "No such file or directory";
      case AccessDeniedException _ -> "Permission denied";
      case FileSystemException other -> other.getReason();
      default -> error.getMessage();
    };
  }

  @Override
  public String toString() {
    return "the file in " + setting;
  }
}
