"""The endpoints of a session, which follow the changes of its access file."""

import re
from collections.abc import Callable

from ..runtime.refresh import Refreshed

PORT_DEFAULT = 7400
#: A path that needs no escaping, and that no proxy normalizes.
_PREFIX = re.compile(r"(/(?!\.\.?(/|$))[A-Za-z0-9._~-]+)*")


def endpoint(text: str) -> str:
    """`HOST:PORT` or `https://HOST:PORT` from what a user wrote. The schemes `http`, `https`, `ws`
    and `wss`, and the port, are optional. Behind a proxy, a path prefix may follow."""
    scheme, found, rest = text.strip().rpartition("://")
    authority, slash, path = rest.removesuffix("/").partition("/")
    host, colon, port = authority.rpartition(":")
    if not colon or port.endswith("]"):
        host, port = authority, str(PORT_DEFAULT)
    secured = scheme in ("https", "wss")
    well = (
        host
        and (not found or secured or scheme in ("http", "ws"))
        and port.isdecimal()
        and 0 < int(port) < 65_536
        and _PREFIX.fullmatch(slash + path)
    )
    if (
        not well
        or any(letter in host for letter in "/@ ?#")
        or (":" in host and not host.startswith("["))
    ):
        # The text is left out, because it may be a misplaced secret.
        raise ValueError(
            f"an endpoint is malformed: write HOST:PORT, such as localhost:{PORT_DEFAULT}, or "
            "https://HOST:PORT"
        )
    return f"{'https://' if secured else ''}{host}:{port}{slash}{path}"


class FileEndpoints(list[str]):
    """Endpoints from an access file. `read_again` raises ValueError if the file is unusable."""

    def __init__(self, first: list[str], read_again: Callable[[], list[str]]) -> None:
        super().__init__(first)
        self.read_again = read_again


def refresher(endpoints: list[str]) -> Refreshed[list[str]] | None:
    """Reads the endpoints on a thread. None unless they come from a file."""
    if not isinstance(endpoints, FileEndpoints):
        return None
    return Refreshed[list[str]]("tenure-endpoints", lambda _: endpoints.read_again(), endpoints)
