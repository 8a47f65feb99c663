"""Reads certificates, keys and tokens. The files may have a byte-order mark, CRLF line ends, or no
line breaks.

OpenSSL reads PEM only in lines of at most 76 characters, and its errors do not say what is wrong.
No error here quotes a file's text.
"""

import base64
import codecs
import contextlib
import json
import logging
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

#: From BEGIN to END. The line breaks may be missing, spaces, or spelled out as `\\n`, as in a JSON
#: string.
_BLOCK = re.compile(r"-----BEGIN ([^-\r\n]+)-----(.*?)-----END \1-----", re.DOTALL)
_BREAKS = re.compile(r"(?:\s|\\r|\\n)+")
_BASE64 = re.compile(r"[A-Za-z0-9+/]+={0,2}")
_LINE = 64
#: The prefix and the length of a token that a cluster has issued.
_TOKEN_START = "tenure-token-"
_TOKEN_LENGTH = 103
_JWT = re.compile(r"\beyJ[\w-]*\.[\w-]+\.([\w-]+)", re.ASCII)
#: The shortest signature of a JWT: 64 bytes in base64url.
_SIGNATURE_LENGTH_MIN = 86
#: A run of base64, plain or URL-safe.
_ENCODED = re.compile(r"[A-Za-z0-9+/_-]{16,}")
#: A PEM block without its first and last line. DER starts with a sequence, which encodes as M.
_BARE_BLOCK = re.compile(r"M[A-I][A-Za-z0-9+/]{62,}={0,2}")
_JSON_FIELD = re.compile(r'\{\s*\\?"\w+\\?"\s*:')

_log = logging.getLogger("tenure")
#: The secret files that a warning has named.
_reported: set[str] = set()


def read_text(path: str) -> str:
    """The file's text, in UTF-8 or, with a byte-order mark, UTF-16. ValueError if it is neither."""
    with open(path, "rb") as file:
        data = file.read()
    wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    with contextlib.suppress(UnicodeDecodeError):
        return data.decode("utf-16" if wide else "utf-8-sig")
    # Do not chain the UnicodeDecodeError: it contains the file, which may be a key.
    raise ValueError(f"{path!r} is not a text file: save it as UTF-8")


def read_secret(path: str, where: str) -> str:
    """`read_text` for a file that other users must not be able to change. Errors call it `where`."""
    try:
        if _permissions(path) & 0o022:
            raise ValueError(f"others may change {where}: chmod 600")
        warn_if_exposed(os.path.abspath(path))
        return read_text(path)
    except OSError as error:
        raise ValueError(f"{where} cannot be read: {error}") from error


# Not an error, because Kubernetes and Docker mount secrets with mode 0644 or 0444.
def warn_if_exposed(path: str) -> None:
    """Warns once if other users have access to the file."""
    mode = _permissions(path)
    if mode & 0o037 and path not in _reported:
        _reported.add(path)
        verb = "change" if mode & 0o022 else "read"
        _log.warning("other users can %s %s (mode %04o): use chmod 600", verb, path, mode)


def _permissions(path: str) -> int:
    # Windows has access control lists instead, and reports 0666 for every writable file.
    return 0o600 if sys.platform == "win32" else os.stat(path).st_mode & 0o777


def has_token(text: str) -> bool:
    """Whether `text` contains a token or a JWT, and so must not be quoted."""
    return _TOKEN_START in text or bool(_JWT.search(text))


def is_content(text: str) -> bool:
    """Whether `text` is JSON, PEM, a token or their base64, and so must not be quoted."""
    joined = _BREAKS.sub("", text)
    if joined.startswith("{") or _has_secret(text) or _BARE_BLOCK.fullmatch(joined):
        return True
    # A prefix, such as a folder, shifts the groups of four letters.
    runs = (run[shift:] for run in _ENCODED.findall(joined) for shift in range(4))
    return any(_has_secret(_decode(run)) for run in runs)


def require_path(path: str, setting: str) -> None:
    """Raises ValueError for content in place of a path. The error of `open` would quote it."""
    if is_content(path) and not os.path.exists(path):
        raise ValueError(
            f"{setting} must be a path, but looks like the content of a file: write that to a "
            "file with mode 0600, or put a token in TENURE_CREDENTIAL"
        )


def _has_secret(text: str) -> bool:
    return has_token(text) or "-----BEGIN" in text or bool(_JSON_FIELD.search(text))


# Accepts any length. Without its zero bytes, the UTF-16 of PowerShell reads as ASCII.
def _decode(letters: str) -> str:
    letters = letters.replace("-", "+").replace("_", "/")
    data = base64.b64decode(letters + "A" * (-len(letters) % 4))
    return data.replace(b"\0", b"").decode("latin-1")


def jwt_expiry(token: str) -> float | None:
    """The `exp` of a JWT in Unix seconds, if `token` has one. The signature is not checked."""
    try:
        payload = base64.urlsafe_b64decode(token.split(".")[1] + "==")
        return float(json.loads(payload)["exp"])
    except LookupError, ValueError, TypeError, OverflowError:
        return None


def is_cut_off(token: str, previous: str) -> bool:
    """Whether a well-formed token is too short to replace `previous`."""
    if jwt := _JWT.fullmatch(token):
        return len(jwt[1]) < _SIGNATURE_LENGTH_MIN
    return len(token) < min(len(previous), _TOKEN_LENGTH)


def checked_token(text: str, where: str) -> str:
    """The token or JWT in `text`. Raises ValueError if it is malformed."""
    text = text.removeprefix("\ufeff").strip()
    is_token = text.startswith(_TOKEN_START) and text.isascii() and text.replace("-", "").isalnum()
    if not (is_token or _JWT.fullmatch(text)):
        raise ValueError(
            f"{where} is not a token or a JWT: tokens begin with {_TOKEN_START}; "
            "`tenure token create` makes one"
        )
    return text


def repair(text: str, path: str) -> str:
    """Rewraps the PEM blocks in `text` for OpenSSL. Raises ValueError if there is no block, or a
    damaged one."""
    blocks = [_block(match, path) for match in _BLOCK.finditer(text)]
    if len(blocks) != text.count("-----BEGIN "):
        raise ValueError(f"{path!r} is cut off: a BEGIN line has no END line")
    if not blocks:
        raise ValueError(f"{path!r} has no PEM block: it must contain a line -----BEGIN …-----")
    return "".join(blocks)


def _block(match: re.Match[str], path: str) -> str:
    label, body = match.groups()
    if ":" in body:
        # The block has headers, as an encrypted key does. Keep its line breaks.
        return f"-----BEGIN {label}-----{body}-----END {label}-----\n".replace("\r\n", "\n")
    letters = _BREAKS.sub("", body)
    if not _BASE64.fullmatch(letters) or len(letters) % 4:
        raise ValueError(
            f"the {label} in {path!r} is damaged: it is not base64, or a part is missing"
        )
    lines = [letters[start : start + _LINE] for start in range(0, len(letters), _LINE)]
    return "\n".join([f"-----BEGIN {label}-----", *lines, f"-----END {label}-----", ""])


@contextlib.contextmanager
def readable(path: str) -> Iterator[str]:
    """The path of a repaired copy of `path`. `ssl` loads keys only from files."""
    text = repair(read_text(path), path).encode()
    if hasattr(os, "memfd_create") and os.path.isdir("/proc/self/fd"):
        with open(os.memfd_create("tenure"), "wb") as memory:
            memory.write(text)
            memory.flush()
            yield f"/proc/self/fd/{memory.fileno()}"
    elif Path(path).is_file() and Path(path).read_bytes() == text:
        yield path  # Copy a key to disk only if it needs the repair, or came from a pipe.
    else:
        # On Windows, OpenSSL cannot read a temporary file that is still open.
        with tempfile.TemporaryDirectory(prefix="tenure-") as private:
            copy = Path(private, "repaired.pem")
            copy.touch(0o600)
            copy.write_bytes(text)
            yield str(copy)
