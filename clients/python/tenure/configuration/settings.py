"""The arguments of `connect` and `open`, completed from the environment."""

import functools
import logging
import os
import time
from collections.abc import Sequence
from ssl import SSLContext

from . import access, bearer, tls
from .access import AccessFile
from .endpoints import PORT_DEFAULT, FileEndpoints, endpoint
from .mistakes import warn_once

VARIABLE = "TENURE_ENDPOINTS"

#: One endpoint, several separated by commas, or a list of them.
Endpoints = str | Sequence[str]

_FORM = 'write connect("a:7400", "b:7400"), connect(["a:7400", "b:7400"]) or connect()'

_log = logging.getLogger("tenure")


def endpoints_of(given: Sequence[Endpoints], file: AccessFile | None = None) -> list[str]:
    """The given endpoints, or else those in TENURE_ENDPOINTS or `file`, or else the local one."""
    if not given:
        if file and not os.environ.get(VARIABLE):
            return endpoints_in(file)
        try:
            return endpoints_of([os.environ.get(VARIABLE, f"127.0.0.1:{PORT_DEFAULT}")])
        except ValueError as error:
            raise ValueError(f"{VARIABLE}: {error}") from None
    texts = [one for item in given for one in (item if isinstance(item, list | tuple) else [item])]
    found: list[str] = []
    for text in texts:
        if not isinstance(text, str):
            raise TypeError(f"an endpoint must be a string, not {type(text).__name__}: {_FORM}")
        found += map(endpoint, text.split(","))
    if not found:
        raise ValueError(f"the list needs at least one endpoint: {_FORM}")
    return found


def endpoints_in(file: AccessFile) -> list[str]:
    """The endpoints that the file lists."""
    try:
        return endpoints_of(file.endpoints)
    except ValueError as error:
        raise ValueError(f'the file in {access.VARIABLE}: "endpoints": {error}') from None


def reject_unused_certificates(endpoints: list[str], context: SSLContext | None) -> None:
    """Raises ValueError if certificates are set, but no endpoint uses TLS."""
    is_set = context is not None or any(map(os.environ.get, (tls.CA, tls.CERT, tls.KEY)))
    if is_set and not any(map(_has_tls, endpoints)):
        raise ValueError(
            f"certificates are set, but no endpoint uses TLS: write https://{endpoints[0]}, "
            f"or unset them (tls=, {tls.CA}, {tls.CERT} and {tls.KEY})"
        )


def credentials_for(
    endpoints: list[str], context: SSLContext | None, token: str | None, file: AccessFile | None
) -> tuple[SSLContext | None, str | None]:
    """The TLS context and the bearer token."""
    if context is None and any(map(_has_tls, endpoints)):
        context = tls.default_context(file)
    token = tls.token(token)
    if token is None and file and not tls.has_certificate(context):
        token = tls.access_token(file)
    _reject_exposed_token(endpoints, token)
    if token and (not isinstance(token, tls.FileToken) or token.file.is_pipe()):
        _warn_of_expiry(token)
    return context, token


def following_file(endpoints: list[str], token: str | None, file: AccessFile | None) -> list[str]:
    """Makes the endpoints from the environment follow the access file, if they come from there."""
    if file is None or os.environ.get(VARIABLE):
        return endpoints

    def read_again() -> list[str]:
        found = endpoints_in(file.read_again())
        _reject_exposed_token(found, token)
        # New endpoints must neither drop TLS, nor use it without the cluster's CA.
        if not set(map(_has_tls, found)) <= set(map(_has_tls, endpoints)):
            raise ValueError(
                f"{access.VARIABLE} changes the use of TLS: restart the program for that"
            )
        return found

    def read_or_warn() -> list[str]:
        try:
            return read_again()
        except ValueError as error:
            warn_once(f"keeping the previous endpoints, because {error}")
            raise

    return FileEndpoints(endpoints, read_or_warn)


def _has_tls(address: str) -> bool:
    return address.startswith("https://")


def _reject_exposed_token(endpoints: list[str], token: str | None) -> None:
    if token and (open_to_all := [one for one in endpoints if not tls.is_guarded(one)]):
        raise ValueError(
            f"sending a token to another machine requires TLS: write https://{open_to_all[0]}"
        )


@functools.lru_cache(maxsize=16)
def _warn_of_expiry(token: str) -> None:
    if (expiry := bearer.jwt_expiry(token)) is not None:
        left = expiry - time.time()
        _log.warning(
            "the credential is a JWT that %s, and the client cannot replace it, so its leases end "
            "with it: put the JWT in a file that is renewed, and set %s to that path",
            f"expires in {left:.0f} s" if left > 0 else f"expired {-left:.0f} s ago",
            tls.TOKEN_FILE,
        )
