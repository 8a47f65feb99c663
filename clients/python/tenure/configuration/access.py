"""The file in TENURE_ACCESS_FILE: endpoints, a CA, a namespace and a token, as one JSON object.

Every other setting overrides it. No error about an invalid file quotes its content.
"""

import contextlib
import json
import os
from dataclasses import dataclass
from pathlib import Path

from . import namespace, pem

VARIABLE = "TENURE_ACCESS_FILE"


@dataclass(frozen=True, repr=False)
class AccessFile:
    """The result of one read. The endpoints and the CA are parsed where they are used."""

    #: Absolute, because the program may change its working directory.
    path: str
    #: Not empty.
    endpoints: list[str]
    #: PEM text.
    ca: str | None
    namespace: str | None
    token: str

    def read_again(self) -> AccessFile:
        """The current content. Raises ValueError if it is invalid or has another namespace."""
        if Path(self.path).is_fifo():  # A pipe has its content only once.
            return self
        current = _read(self.path)
        if current.namespace != self.namespace:
            raise ValueError(f"{self.path!r} has another namespace: restart the program to use it")
        if current.ca and current.ca != self.ca:
            try:
                pem.repair(current.ca, self.path)
            except ValueError:  # The error can quote a PEM label.
                raise ValueError(f'{VARIABLE} {self.path!r}: "ca" is not valid PEM') from None
        return current

    def default_namespace(self) -> str | None:
        """The file's namespace. Raises ValueError if TENURE_NAMESPACE differs from it."""
        if self.namespace is None or namespace.VARIABLE not in os.environ:
            return self.namespace
        if (other := namespace.from_environment()) != self.namespace:
            raise ValueError(
                f"{namespace.VARIABLE} is {other!r}, but {VARIABLE} {self.path!r} has the "
                f"namespace {self.namespace!r}: unset one of the variables"
            )
        return self.namespace


def from_environment() -> AccessFile | None:
    """Reads the file, if the variable names one. Raises ValueError if it is invalid."""
    path = os.environ.get(VARIABLE)
    if not path:
        return None
    pem.require_path(path, VARIABLE)
    return _read(os.path.abspath(path))


def _read(path: str) -> AccessFile:
    where = f"{VARIABLE} {path!r}"
    text = pem.read_secret(path, where)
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
    token = pem.checked_token(fields.get("token") or "", f'{where}: "token"')
    return AccessFile(path, endpoints, fields.get("ca"), name, token)
