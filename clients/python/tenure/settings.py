"""The arguments of `connect` and `open`, completed from the environment."""

import os
from collections.abc import Sequence
from ssl import SSLContext

from . import tls
from .links import PORT_DEFAULT, endpoint

VARIABLE = "TENURE_ENDPOINTS"

#: One endpoint, several separated by commas, or a list of them.
Endpoints = str | Sequence[str]

_FORM = 'write connect("a:7400", "b:7400"), connect(["a:7400", "b:7400"]) or connect()'


def endpoints_of(given: Sequence[Endpoints]) -> list[str]:
    """The given endpoints, or else those in TENURE_ENDPOINTS, or else the local one."""
    if not given:
        try:
            return endpoints_of([os.environ.get(VARIABLE, f"127.0.0.1:{PORT_DEFAULT}")])
        except ValueError as error:
            raise ValueError(f"{VARIABLE}: {error}") from None
    texts = [one for item in given for one in (item if isinstance(item, list | tuple) else [item])]
    found: list[str] = []
    for text in texts:
        if not isinstance(text, str):
            raise TypeError(f"an endpoint must be a string, not {text!r}: {_FORM}")
        found += map(endpoint, text.split(","))
    if not found:
        raise ValueError(f"the list needs at least one endpoint: {_FORM}")
    return found


def reject_unused_certificates(endpoints: list[str], context: SSLContext | None) -> None:
    """Raises ValueError if certificates are set, but no endpoint uses TLS."""
    is_set = context is not None or any(map(os.environ.get, (tls.CA, tls.CERT, tls.KEY)))
    if is_set and not any(one.startswith("https://") for one in endpoints):
        raise ValueError(
            f"certificates are set, but no endpoint uses TLS: write https://{endpoints[0]}, "
            f"or unset them (tls=, {tls.CA}, {tls.CERT} and {tls.KEY})"
        )


def credentials_for(
    endpoints: list[str], context: SSLContext | None, token: str | None
) -> tuple[SSLContext | None, str | None]:
    """The TLS context and the bearer token."""
    if context is None and any(one.startswith("https://") for one in endpoints):
        context = tls.context()
    token = tls.token(token)
    if token and (open_to_all := [one for one in endpoints if not tls.is_guarded(one)]):
        raise ValueError(
            f"sending a token to another machine requires TLS: write https://{open_to_all[0]}"
        )
    return context, token
