"""The files with an app's token or certificate, and their rotation."""

import json
import time
from datetime import UTC, datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from .cluster import Cluster

APP = "billing"
#: Each certificate expires this long after the one before it, and the first after its creation.
RENEWAL_SECONDS = 16


def replace(file: Path, content: bytes) -> None:
    new = file.with_name(f"{file.name}.new")
    new.touch(mode=0o600)
    new.write_bytes(content)
    new.replace(file)


class Token:
    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self._cluster = cluster
        self._file = cluster.folder / f"{namespace}.token"
        self.variables = {"TENURE_TOKEN_FILE": str(self._file)}
        self._id = self._issue("create", APP, "--role=app", f"--namespace={namespace}")

    def rotate(self) -> float:
        """Replaces the token, and revokes the old one at once. Returns the Unix time of its end."""
        old = self._id
        self._id = self._issue("rotate", old)
        self._cluster.operate("token", "revoke", old)
        return time.time()

    def _issue(self, *arguments: str) -> str:
        created = json.loads(self._cluster.operate("token", *arguments, "--json"))
        replace(self._file, created["token"].encode())
        return str(created["id"])


class Certificate:
    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self._ca = cluster.ca
        self._uri = x509.UniformResourceIdentifier(f"tenure://{cluster.id}/app/{namespace}/{APP}")
        self._file = cluster.folder / f"{namespace}.crt"
        self._key_file = self._file.with_suffix(".key")
        self.variables = {"TENURE_CERT": str(self._file), "TENURE_KEY": str(self._key_file)}
        self._expires_at = int(time.time()) + RENEWAL_SECONDS
        self._issue()

    def rotate(self) -> float:
        """Replaces the certificate and its key. Returns the Unix time at which the old one ends."""
        old = self._expires_at
        self._expires_at += RENEWAL_SECONDS
        self._issue()
        assert time.time() < old, "the test was too slow to renew the certificate before its end"
        # A certificate is valid throughout its last second.
        return old + 1

    def _issue(self) -> None:
        ca_key = serialization.load_pem_private_key(self._ca.with_suffix(".key").read_bytes(), None)
        assert isinstance(ca_key, ec.EllipticCurvePrivateKey)
        key = ec.generate_private_key(ec.SECP256R1())
        certificate = (
            x509.CertificateBuilder()
            .issuer_name(x509.load_pem_x509_certificate(self._ca.read_bytes()).subject)
            .subject_name(x509.Name.from_rfc4514_string(f"CN={APP}"))
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(datetime.now(UTC))
            .not_valid_after(datetime.fromtimestamp(self._expires_at, UTC))
            .add_extension(x509.SubjectAlternativeName([self._uri]), critical=False)
            .sign(ca_key, hashes.SHA256())
        )
        pem = serialization.Encoding.PEM
        pkcs8 = serialization.PrivateFormat.PKCS8
        replace(self._key_file, key.private_bytes(pem, pkcs8, serialization.NoEncryption()))
        replace(self._file, certificate.public_bytes(pem))
