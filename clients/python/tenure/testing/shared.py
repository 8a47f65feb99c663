"""TENURE_TEST_SERVER: a running server that tests share, each in a namespace of its own."""

import contextlib
import os
import secrets

from ..configuration.settings import endpoints_of

VARIABLE = "TENURE_TEST_SERVER"
REMEDY = (
    "run `tenure test-server --listen 0.0.0.0:7400 --insecure-plain-listener` in a container, "
    f"and set {VARIABLE} to its published HOST:PORT"
)


def endpoint() -> str | None:
    """The server's endpoint, or None if the variable is unset or blank."""
    value = os.environ.get(VARIABLE, "").strip()
    if not value:
        return None
    with contextlib.suppress(ValueError):
        [found] = endpoints_of([value])
        if not found.startswith("https://"):
            return found
    raise ValueError(f"{VARIABLE} must be one HOST:PORT without TLS or credentials, or unset")


def new_namespace() -> str:
    """A namespace that no other test has."""
    return f"test-{secrets.token_hex(8)}"
