"""The running servers of `tenure.testing`. While there is one, it replaces the cluster of each
session whose endpoints come from the environment, so that a test cannot reach a real cluster."""

import os
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

from .settings import VARIABLE


@dataclass(eq=False)
class Kit:
    """One server."""

    endpoint: str
    #: Called when the server closes.
    listeners: list[Callable[[], None]] = field(default_factory=list)


running: list[Kit] = []


def replacement(endpoints: list[str], used: Collection[Kit | None]) -> Kit | None:
    """The server for a session with these endpoints, which has used these servers before. None if
    the session keeps its endpoints."""
    kits = list(running)
    if not kits or any(endpoints == [one.endpoint] for one in kits):
        return None
    named = [one for one in kits if one.endpoint == os.environ.get(VARIABLE)]
    candidates = named or [one for one in kits if one in used] or kits
    if len(candidates) > 1:
        raise ValueError(
            f"{len(kits)} test servers are running, and this session would use {endpoints[0]}. "
            f"Nothing was sent; set {VARIABLE} to one server's endpoint, or pass that to connect"
        )
    return candidates[0]
