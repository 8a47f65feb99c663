"""The file in TENURE_ACCESS_FILE: endpoints, a CA, a namespace and a token, as one JSON object.

Every other setting overrides it. No error about an invalid file quotes its content or its path.
"""

import contextlib
import json
import os
import ssl
from dataclasses import dataclass

from ..runtime import parking
from . import bearer, namespace
from .files import File

VARIABLE = "TENURE_ACCESS_FILE"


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

    def default_namespace(self) -> str | None:
        """The file's namespace. Raises ValueError if TENURE_NAMESPACE differs from it."""
        if self.namespace is None or namespace.VARIABLE not in os.environ:
            return self.namespace
        if (other := namespace.from_environment()) != self.namespace:
            raise ValueError(
                f"{namespace.VARIABLE} is {other!r}, but {VARIABLE} has the "
                f"namespace {self.namespace!r}: unset one of the variables"
            )
        return self.namespace


def from_environment() -> AccessFile | None:
    """Reads the file, if the variable names one. Raises ValueError if it is invalid."""
    path = os.environ.get(VARIABLE)
    if not path:
        return None
    return _read(File(os.path.abspath(path), VARIABLE))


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
    if name is not None and not namespace.is_name(name, namespace.BYTES_MAX):
        raise ValueError(f'{where}: "namespace" is not a valid name')
    token = bearer.checked_token(fields.get("token") or "", f'{where}: "token"')
    return AccessFile(file, endpoints, fields.get("ca"), name, token)
