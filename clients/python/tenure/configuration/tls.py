"""Certificates for https endpoints, and the client's credential."""

import ipaddress
import logging
import os
import ssl

from ..runtime import native, parking
from ..runtime.refresh import Refreshed
from . import access, bearer
from .access import AccessFile
from .files import File
from .mistakes import warn_once
from .tickets import ResumingContext

#: The variables that the `tenure` binary reads, too.
CA, CERT, KEY = "TENURE_CA", "TENURE_CERT", "TENURE_KEY"
#: Variables with the client's credential, or with its file.
TOKEN_FILE, CREDENTIAL = "TENURE_TOKEN_FILE", "TENURE_CREDENTIAL"
#: Under `tenure run`, this is the fencing token. It is never a credential.
TOKEN = "TENURE_TOKEN"

_log = logging.getLogger("tenure")


def context(
    ca: str | None = None, cert: str | None = None, key: str | None = None
) -> ssl.SSLContext:
    """A context for TLS 1.3 that trusts only the cluster's CA. Each argument is the path of a PEM
    file; the default is the one in TENURE_CA, TENURE_CERT or TENURE_KEY. Without a CA file, it uses
    the CA in TENURE_ACCESS_FILE. ValueError if a file is missing or unusable. A session checks the
    files before each connection, and uses them if they have changed. Connections with the same
    context resume each other's TLS sessions."""
    return _context(_file(ca, "ca", CA) or access.from_environment(), cert, key)


def default_context(file: AccessFile | None) -> ssl.SSLContext:
    """Like `context()`, with an access file that is already read."""
    return _context(_file(None, "ca", CA) or file, None, None)


def has_certificate(tls: ssl.SSLContext | None) -> bool:
    """Whether `context` has loaded a client certificate. `ssl` cannot tell for other contexts."""
    return isinstance(tls, _FileContext) and bool(tls.files[1])


def reads(tls: ssl.SSLContext | None, variable: str) -> bool:
    """Whether a session with this argument `tls` uses the file in the variable."""
    if not isinstance(tls, _FileContext):
        return tls is None
    return any(isinstance(one, File) and one.setting == variable for one in tls.files)


def _file(given: str | None, argument: str, variable: str) -> File | None:
    if given:
        return File(given, f"the argument `{argument}`")
    path = os.environ.get(variable)
    return File(path, variable) if path else None


def _context(
    ca: File | AccessFile | None, cert_path: str | None, key_path: str | None
) -> ssl.SSLContext:
    cert = _file(cert_path, "cert", CERT)
    key = _file(key_path, "key", KEY)
    if not ca or (isinstance(ca, AccessFile) and not ca.ca):
        raise ValueError(
            f"an https endpoint needs the cluster's CA: give its file as ca, or as {CA}"
        )
    if bool(cert) != bool(key):
        raise ValueError(
            f"a certificate goes with its key: give both cert and key, or {CERT} and {KEY}, or neither"
        )
    return _load((ca, cert, key))


class _FileContext(ResumingContext):
    """A context that remembers its files, to detect when they change. Changed files get a new
    context, which has no session ticket."""

    last_error: str | None = None
    files: tuple[File | AccessFile, File | None, File | None]
    stamps: list[tuple[int, int, int] | None]


def renewed(tls: ssl.SSLContext | None) -> ssl.SSLContext | None:
    """The context for the next connection: `tls` itself, or a new one if its files have changed.
    The files can be unusable in the middle of a renewal. Then `tls` stays in use, and the cause is
    logged once. Changes that a program made to `tls`, such as a revocation list, are not copied: a
    program that needs them must make its own contexts."""
    if not isinstance(tls, _FileContext) or tls.stamps == _stamps(tls.files):
        return tls
    try:
        return _load(tls.files)
    except ValueError as error:
        # Reported once, and tried again each time: the cause may disappear without a change of the
        # files.
        if tls.last_error != str(error):
            _log.warning(
                "the changed certificates cannot be used; keeping the previous ones: %s", error
            )
            tls.last_error = str(error)
        return tls


def refresher(tls: ssl.SSLContext | None) -> Refreshed[ssl.SSLContext] | None:
    """Runs `renewed` on a thread, so that a hung file blocks neither the loop nor a reconnect. None
    if the context has no files."""
    if not isinstance(tls, _FileContext):
        return None
    return Refreshed[ssl.SSLContext]("tenure-certificates", lambda last: renewed(last) or tls, tls)


def _stamps(files: tuple[File | AccessFile | None, ...]) -> list[tuple[int, int, int] | None]:
    def stamp(path: str) -> tuple[int, int, int] | None:
        try:
            found = os.stat(path)
        except OSError:
            return None
        return found.st_ino, found.st_mtime_ns, found.st_size

    return [stamp((one.file if isinstance(one, AccessFile) else one).path) for one in files if one]


@parking.busy()
def _load(files: tuple[File | AccessFile, File | None, File | None]) -> _FileContext:
    ca, cert, key = files
    made = _FileContext(ssl.PROTOCOL_TLS_CLIENT)
    # Record the files' state before reading them, so that the next check sees a concurrent change.
    made.files, made.stamps = files, _stamps(files)
    # The setter of `ssl` recurses without end if gevent has patched that module after our import.
    base = native.original("ssl", "SSLContext")
    super(base, base).minimum_version.__set__(made, ssl.TLSVersion.TLSv1_3)
    _load_ca(made, ca)
    if cert and key:
        _load_certificate(made, cert, key)
    return made


# OpenSSL accepts CRLF and a byte-order mark, and its errors contain no path.
def _load_ca(tls: ssl.SSLContext, ca: File | AccessFile) -> None:
    if isinstance(ca, AccessFile):
        ca.read_again().load_ca(tls)
        return
    ca.permissions()
    try:
        tls.load_verify_locations(ca.path)
    except OSError as error:  # An ssl.SSLError is an OSError.
        raise ValueError(
            f"{ca.setting} must be a file's path, and the file must hold PEM certificates: {error}"
        ) from error


def _load_certificate(tls: ssl.SSLContext, cert: File, key: File) -> None:
    # The error of `ssl` does not say which file is missing.
    cert.permissions()
    key.check_secret()

    # Without it, OpenSSL asks for a password on the terminal.
    def refuse_password() -> str:
        raise ValueError(
            f"the key in {key.setting} is locked with a password: store it without one, with "
            "mode 0600"
        )

    try:
        tls.load_cert_chain(cert.path, key.path, password=refuse_password)
    except OSError as error:
        raise ValueError(
            f"{cert.setting} and {key.setting} must each be a file's path, and the files must hold "
            f"a PEM certificate and its PEM key: {error}"
        ) from error


def is_guarded(address: str) -> bool:
    """Whether no other machine can read the traffic: with TLS, or on this machine."""
    host = address.partition("/")[0].rpartition(":")[0].strip("[]")
    try:
        return (
            address.startswith("https://")
            or host == "localhost"
            or ipaddress.ip_address(host).is_loopback
        )
    except ValueError:
        return False


def token(given: str | None = None) -> str | None:
    """The bearer token, or None. The sources are, in order: the argument, TENURE_CREDENTIAL and
    TENURE_TOKEN_FILE. Raises ValueError for a malformed token, without quoting it."""
    text, where = given, "the argument `token`"
    if text is None and os.environ.get(CREDENTIAL):
        text, where = os.environ[CREDENTIAL], CREDENTIAL
    if text is None and (path := os.environ.get(TOKEN_FILE)):
        file = File(os.path.abspath(path), TOKEN_FILE)
        found = FileToken(_read_token(file))
        found.file = file
        return found
    return None if text is None else bearer.checked_token(text, where)


def access_token(file: AccessFile) -> str:
    """The token of an access file, which a session reads again."""
    found = FileToken(file.token)
    found.file = file.file
    found.access = file
    return found


class FileToken(str):
    """A token that remembers its file, which a session reads again."""

    file: File
    #: None for a token file.
    access: AccessFile | None = None

    def read_again(self) -> str:
        """The file's current token. Raises ValueError if the file is unusable or half written."""
        if self.file.is_pipe():
            raise ValueError("a pipe has its content only once")
        try:
            text = self.access.read_again().token if self.access else _read_token(self.file)
            if bearer.is_cut_off(text, self):
                raise ValueError(f"the token in {self.file.setting} is cut off: copy all of it")
        except ValueError as error:
            warn_once(f"keeping the previous token, because {error}")
            raise
        return text


def _read_token(file: File) -> str:
    return bearer.checked_token(file.read_secret(), f"the file in {file.setting}")


#: How a member rejects our certificate, and what is wrong with it.
_ALERTS = {
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": f"it requires a client certificate: give cert and key, or {CERT} and {KEY}",
    "TLSV1_ALERT_UNKNOWN_CA": "it does not know the CA that issued our certificate: use one from that cluster's client CA",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "by the member's clock, our certificate has expired or is not yet valid: renew it",
    "SSLV3_ALERT_BAD_CERTIFICATE": "it refuses our certificate: its log says more",
    "WRONG_VERSION_NUMBER": "it does not speak TLS: if that is intended, use http:// instead of https://",
}


def cause(error: BaseException) -> str:
    """Why a connection failed, and what to do."""
    seen: BaseException | None = error
    while seen is not None and not isinstance(seen, ssl.SSLError):
        seen = seen.__cause__ or seen.__context__
    if isinstance(seen, ssl.SSLCertVerificationError):
        return f"its certificate is invalid: {seen.verify_message}"
    if isinstance(seen, ssl.SSLError) and seen.reason in _ALERTS:
        return _ALERTS[seen.reason]
    return str(seen or error) or type(error).__name__
