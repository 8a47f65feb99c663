"""The cluster version that a session knows. It decides which fields the session may send.

A member that has only just started reports version 0, and `tenure members upgrade` raises the
version without closing any connection. So the session asks again while it can use a newer one.
"""

from collections.abc import Callable

from ..results import Fields
from ..runtime import timers
from .link import HELLO, Link

#: The first cluster version with schedules, standbys, and reports of timeouts.
SCHEDULES_SINCE = 10
#: The first cluster version with direct acquires, which can take a free lease in one log entry.
DIRECT_SINCE = 11
#: The first cluster version that decides when a job is tried, and keeps the reasons of failures.
PLANS_SINCE = 12
#: The newest cluster version that this client has a use for.
NEWEST = PLANS_SINCE
#: How often the session repeats `hello` below that version, and at version 0, in seconds.
POLL_SECONDS = 30.0
UNKNOWN_POLL_SECONDS = 1.0


class ClusterVersion:
    """The highest version that a member of one cluster has reported."""

    def __init__(self) -> None:
        self.number = 0

    def learn(self, welcome: Fields) -> None:
        """Takes the version from a response to `hello`. A member that lags does not lower it."""
        self.number = max(self.number, welcome.get("cluster_version", 0))

    async def follow(self, current: Callable[[], Link | None]) -> None:
        """Repeats `hello` on the current link, until the version is the newest."""
        while self.number < NEWEST:
            await timers.sleep(POLL_SECONDS if self.number else UNKNOWN_POLL_SECONDS)
            link = current()
            # An old server names no version, and its replacement needs a new link.
            if link is not None and "cluster_version" in link.welcome:
                _, reply = link.send("hello", HELLO)
                welcome = (await reply or {}).get("welcome", {})
                if link is current():
                    self.learn(welcome)
