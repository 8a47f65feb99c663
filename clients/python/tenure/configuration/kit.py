"""The running servers of `tenure.testing`. While there is one, it replaces the cluster of each
session whose endpoints come from the environment, so that a test cannot reach a real cluster."""

import os
import re
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from .endpoints import PORT_DEFAULT
from .namespace import VARIABLE as NAMESPACE_VARIABLE
from .settings import VARIABLE


@dataclass(eq=False)
class Kit:
    """One server."""

    endpoint: str
    #: The test's namespace, if other tests share the server.
    namespace: str | None = None
    #: TENURE_ENDPOINTS when the server started.
    inherited: str | None = field(default_factory=lambda: os.environ.get(VARIABLE))
    #: Called when the server closes.
    listeners: list[Callable[[], None]] = field(default_factory=list)


running: list[Kit] = []


def replacement(endpoints: list[str], used: Collection[Kit | None]) -> Kit | None:
    """The server for a session with these endpoints, which has used these servers before. None if
    the session keeps its endpoints."""
    kits = list(running)
    if not kits:
        return None
    # A shared server may have the session's own endpoint, and must still replace its namespace.
    same = [one for one in kits if endpoints == [one.endpoint]]
    if (same and not any(one.namespace for one in same)) or (
        not same and _is_proxy(endpoints, kits)
    ):
        return None
    named = [one for one in kits if one.endpoint == os.environ.get(VARIABLE)]
    candidates = same or named or kits
    current = os.environ.get(NAMESPACE_VARIABLE, "")
    candidates = (
        [one for one in candidates if one.namespace == current]
        or [one for one in candidates if one in used]
        or candidates
    )
    if len(candidates) > 1:
        remedy = f"{VARIABLE} to one server's endpoint, or pass that to connect"
        if all(one.namespace for one in candidates):
            remedy = f"{NAMESPACE_VARIABLE} to one server's namespace, or use that server's session"
        raise ValueError(
            f"{len(kits)} test servers are running, and this session would use {endpoints[0]}. "
            f"Nothing was sent; set {remedy}"
        )
    return candidates[0]


def _is_proxy(endpoints: list[str], kits: list[Kit]) -> bool:
    """Whether the test itself has named these local endpoints, as for a proxy to its server. The
    default port is more likely a real server from a `.env` file."""
    value = os.environ.get(VARIABLE, "")
    local = rf"(127\.0\.0\.1|localhost):(?!{PORT_DEFAULT}$)\d+"
    is_new = all(value != one.inherited for one in kits)
    return is_new and all(one in value and re.fullmatch(local, one) for one in endpoints)
