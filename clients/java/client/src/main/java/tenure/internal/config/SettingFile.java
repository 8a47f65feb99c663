package tenure.internal.config;

import static java.nio.charset.StandardCharsets.UTF_16;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A file that a setting names. Errors are IllegalArgumentExceptions that quote no content. */
final class SettingFile {
  private static final int BYTES_MAX = 4 << 20;

  private final String setting;
  private final File file;
  private final Consumer<String> warn;

  /** The content of a pipe, which can be read only once. Null for a regular file. */
  private final @Nullable String piped;

  SettingFile(String setting, String path, Consumer<String> warn) {
    this.setting = setting;
    this.file = new File(path);
    this.warn = warn;
    if (!file.exists() && Secrets.isContent(path)) {
      throw new IllegalArgumentException(
          setting
              + " must be a path, but looks like the content of a file: write that to a file with"
              + " mode 0600, or put a token in TENURE_CREDENTIAL");
    }
    this.piped = file.isFile() ? null : read();
  }

  boolean isPipe() {
    return piped != null;
  }

  /** Returns the text, which is UTF-8, or UTF-16 with a byte-order mark. */
  String read() {
    if (piped != null) {
      return piped;
    }
    try (InputStream in = new FileInputStream(file)) {
      byte[] bytes = in.readNBytes(BYTES_MAX);
      if (bytes.length == BYTES_MAX) {
        throw new IllegalArgumentException(this + " must be smaller than 4 MiB");
      }
      boolean isWide = bytes.length > 0 && Byte.toUnsignedInt(bytes[0]) >= 0xfe;
      String text =
          (isWide ? UTF_16 : UTF_8).newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
      return text.startsWith("\ufeff") ? text.substring(1) : text;
    } catch (CharacterCodingException e) {
      throw new IllegalArgumentException(this + " is not a text file: save it as UTF-8", e);
    } catch (IOException e) {
      String advice = file.getPath().matches("\\w{2,}:.*") ? "; give a path, not a URL" : "";
      throw new IllegalArgumentException(this + " cannot be read: " + e.getMessage() + advice, e);
    }
  }

  /** Like {@link #read}, for a file that other users must not be able to change. */
  String readSecret() {
    Set<PosixFilePermission> mode = isPipe() ? Set.of() : permissions();
    if (mode.contains(PosixFilePermission.GROUP_WRITE)
        || mode.contains(PosixFilePermission.OTHERS_WRITE)) {
      throw new IllegalArgumentException("other users can change " + this + ": use chmod 600");
    }
    // This is no error, because Kubernetes and Docker mount secrets with mode 0644 or 0444.
    if (mode.contains(PosixFilePermission.OTHERS_READ)) {
      warn.accept("other users can read " + this + ": use chmod 600");
    }
    return read();
  }

  private Set<PosixFilePermission> permissions() {
    try {
      return Files.getPosixFilePermissions(file.toPath());
    } catch (UnsupportedOperationException e) {
      return Set.of(); // Windows has access control lists instead.
    } catch (IOException e) {
      throw new IllegalArgumentException(this + " cannot be read: " + e, e);
    }
  }

  @Override
  public String toString() {
    return setting + " '" + file + "'";
  }
}
