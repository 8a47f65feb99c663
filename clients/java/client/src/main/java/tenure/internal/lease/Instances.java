package tenure.internal.lease;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import org.jspecify.annotations.Nullable;

/**
 * Draws instances from the kernel. {@code SecureRandom} buffers its bytes, so two copies of a
 * process would draw the same ones. It serves only where there is no device, as on Windows.
 */
final class Instances {
  private static final @Nullable InputStream DEVICE = openDevice();

  private Instances() {}

  /** A decimal number from 1 to 2^64 - 1. Runs on the caller's thread. */
  static String draw() {
    long instance = ByteBuffer.wrap(randomBytes()).getLong();
    return instance == 0 ? draw() : Long.toUnsignedString(instance);
  }

  private static byte[] randomBytes() {
    byte[] bytes = new byte[Long.BYTES];
    try {
      if (DEVICE != null && DEVICE.read(bytes) == bytes.length) {
        return bytes;
      }
    } catch (IOException _) {
      // A restore from a checkpoint can close the device. A seed also comes from the system.
    }
    return new SecureRandom().generateSeed(Long.BYTES);
  }

  private static @Nullable InputStream openDevice() {
    // On Windows, this path could name an ordinary file.
    if (System.getProperty("os.name", "").startsWith("Windows")) {
      return null;
    }
    try {
      return new FileInputStream("/dev/urandom");
    } catch (IOException e) {
      return null;
    }
  }
}
