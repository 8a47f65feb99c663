package tenure.internal.config;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Parses certificates and keys. One file may have both. */
final class Pem {
  private static final Pattern BLOCK =
      Pattern.compile(
          "-----BEGIN (?<label>[^-]+)-----\\h*\\R(?<body>.*?)-----END \\1-----", Pattern.DOTALL);
  private static final int DER_OCTETS = 0x04;
  private static final int DER_SEQUENCE = 0x30;

  private Pem() {}

  /** Returns at least one certificate. */
  static List<X509Certificate> certificates(String text, String setting) {
    try {
      CertificateFactory factory = CertificateFactory.getInstance("X.509");
      List<X509Certificate> found = new ArrayList<>();
      for (MatchResult block : blocks(text, "CERTIFICATE")) {
        InputStream pem = new ByteArrayInputStream(block.group().getBytes(UTF_8));
        found.add((X509Certificate) factory.generateCertificate(pem));
      }
      return found;
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException(
          setting + " must hold complete certificates in PEM, with their line breaks");
    }
  }

  /**
   * Returns the private half of a certificate's key, from PKCS #8, PKCS #1 or SEC 1. The JDK's
   * decoder for keys in PEM is only a preview.
   */
  static PrivateKey key(String text, PublicKey certified, String setting) {
    try {
      MatchResult block = blocks(text, "PRIVATE KEY").getFirst();
      byte[] body = Base64.getMimeDecoder().decode(block.group("body"));
      byte[] der = block.group("label").equals("PRIVATE KEY") ? body : pkcs8(body, certified);
      KeyFactory factory = KeyFactory.getInstance(certified.getAlgorithm());
      PrivateKey key = factory.generatePrivate(new PKCS8EncodedKeySpec(der));
      requirePair(key, certified);
      return key;
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IllegalArgumentException(
          setting
              + " must hold the certificate's RSA, ECDSA or EdDSA key in PEM, without a password");
    }
  }

  /** A renewal replaces two files, so a read can find a new certificate and an old key. */
  private static void requirePair(PrivateKey key, PublicKey certified)
      throws GeneralSecurityException {
    String algorithm =
        switch (key.getAlgorithm()) {
          case "EC" -> "SHA256withECDSA";
          case "RSA" -> "SHA256withRSA";
          default -> key.getAlgorithm();
        };
    Signature signature = Signature.getInstance(algorithm);
    signature.initSign(key);
    signature.update((byte) 0);
    byte[] signed = signature.sign();
    signature.initVerify(certified);
    signature.update((byte) 0);
    if (!signature.verify(signed)) {
      throw new GeneralSecurityException("the keys are no pair");
    }
  }

  /** The JDK reads only PKCS #8: a version, the algorithm, and the key in its older format. */
  private static byte[] pkcs8(byte[] key, PublicKey certified) {
    // An encoded public key is a sequence that starts with the same algorithm.
    byte[] info = certified.getEncoded();
    int start = info[1] < 0 ? 2 + (info[1] & 0x7f) : 2;
    ByteArrayOutputStream fields = new ByteArrayOutputStream();
    fields.writeBytes(new byte[] {2, 1, 0});
    fields.write(info, start, 2 + info[start + 1]);
    fields.writeBytes(der(DER_OCTETS, key));
    return der(DER_SEQUENCE, fields.toByteArray());
  }

  private static byte[] der(int tag, byte[] content) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.write(tag);
    if (content.length > 0xff) {
      out.write(0x82);
      out.write(content.length >> 8);
    } else if (content.length > 0x7f) {
      out.write(0x81);
    }
    out.write(content.length);
    out.writeBytes(content);
    return out.toByteArray();
  }

  /** Returns at least one block of this kind. Refuses a half-written file. */
  private static List<MatchResult> blocks(String text, String kind)
      throws GeneralSecurityException {
    List<MatchResult> all = BLOCK.matcher(text).results().toList();
    List<MatchResult> found =
        all.stream().filter(block -> block.group("label").endsWith(kind)).toList();
    if (found.isEmpty() || all.size() != text.split("-----BEGIN ", -1).length - 1) {
      throw new GeneralSecurityException("a block is missing or incomplete");
    }
    return found;
  }
}
