"""The file in TENURE_ACCESS_FILE: endpoints, a CA, a namespace and a token, as one JSON object.

Arguments override it, and `variables` refuses the variables that contradict it. No error about an
invalid file quotes its content or its path.
"""

import contextlib
import json
import logging
import os
import ssl
import time
from dataclasses import dataclass

from ..runtime import parking
from . import bearer, namespace
from .files import File

VARIABLE = "TENURE_ACCESS_FILE"
_POLL_SECONDS = 0.05

_log = logging.getLogger("tenure")


@dataclass(frozen=True, repr=False)
class AccessFile:
    """The result of one read. The endpoints and the CA are parsed where they are used."""

    #: Its path is absolute, because the program may change its working directory.
    file: File
    #: Not empty.
    endpoints: list[str]
    #: PEM text.
    ca: str | None
    namespace: str | None
    token: str

    def read_again(self) -> AccessFile:
        """The current content. Raises ValueError if it is invalid or has another namespace."""
        if self.file.is_pipe():
            return self
        current = _read(self.file)
        if current.namespace != self.namespace:
            raise ValueError(f"{VARIABLE} has another namespace: restart the program to use it")
        if current.ca and current.ca != self.ca:
            with parking.busy():
                current.load_ca(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
        return current

    def load_ca(self, context: ssl.SSLContext) -> None:
        """Makes the context trust the file's CA. Raises ValueError if that is invalid."""
        try:
            context.load_verify_locations(cadata=(self.ca or "").removeprefix("\ufeff"))
        except (ssl.SSLError, TypeError, ValueError) as error:
            raise ValueError(f'the file in {VARIABLE}: "ca" must hold PEM certificates') from error


def from_environment() -> AccessFile | None:
    """Reads the file, if the variable names one. Raises ValueError if it is invalid."""
    path = os.environ.get(VARIABLE)
    if not path:
        return None
    return _read(File(os.path.abspath(path), VARIABLE))


def wait(seconds: float) -> None:
    """Blocks while the file is missing, because a sidecar may be about to write it."""
    path = os.environ.get(VARIABLE)
    if not path or not _is_missing(path):
        return
    _log.warning("the file in %s does not exist; waiting up to %g s for it", VARIABLE, seconds)
    # A test's fake clock may stand still, so this counts the pauses.
    for _ in range(round(seconds / _POLL_SECONDS)):
        time.sleep(_POLL_SECONDS)
        if not _is_missing(path):
            return


def _is_missing(path: str) -> bool:
    try:
        os.stat(path)
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def _read(file: File) -> AccessFile:
    where = f"the file in {VARIABLE}"
    text = file.read_secret()
    fields = None
    with contextlib.suppress(ValueError, RecursionError):  # A JSONDecodeError contains the file.
        fields = json.loads(text)
    if not isinstance(fields, dict):
        raise ValueError(f"{where} is not a JSON object")
    endpoints = fields.get("endpoints")
    if not isinstance(endpoints, list) or set(map(type, endpoints)) != {str}:
        raise ValueError(f'{where}: "endpoints" must be a list of one or more strings')
    for field in ("ca", "namespace", "token"):
        if not isinstance(fields.get(field), str | None):
            raise ValueError(f'{where}: "{field}" must be a string')
    name = fields.get("namespace")
    if name is not None and (
        not namespace.is_name(name, namespace.BYTES_MAX) or namespace.UNEXPANDED.search(name)
    ):
        raise ValueError(f'{where}: "namespace" is not a valid name')
    token = bearer.checked_token(fields.get("token") or "", f'{where}: "token"')
    return AccessFile(file, endpoints, fields.get("ca"), name, token)
