"""The idle connections of short locks.

A connection is used only while its link is the session's current one. So the pool follows each
failover, and each change of the credentials or endpoints. A caller never waits for a connection.

Other sessions need the member's connections more than the pool does. So the pool regularly
*probes* whether the member would keep one more, and closes all its connections if not.
"""

import asyncio
import collections
import contextlib
import math
import weakref

from ..connections.failover import CONNECT_SECONDS_MAX, Links
from ..connections.link import Link
from ..runtime import native, timers
from .connection import Connection

#: The most connections, and the most that open at one time.
CONNECTIONS_MAX, DIALS_MAX = 32, 4
#: How long a connection stays idle, in seconds. It answers no pings in that time.
IDLE_SECONDS = 5.0
#: After this many idle seconds, a connection is checked before use. The check releases the GIL.
CHECK_SECONDS = 0.05
#: The pool grows once this many locks within IDLE_SECONDS have found no connection.
MISSES_MIN = 16
#: The time between two probes, in seconds.
PROBE_SECONDS = 5.0
#: How long the pool stays empty after a failed dial or probe, in seconds.
YIELD_SECONDS = 30.0
#: How long `pause_dials` and `suspend` last, in seconds.
PAUSE_SECONDS = 2.0


class Pool:
    """`dial` and `probe_if_due` run on the session's loop. Any thread may call the rest."""

    def __init__(self, links: Links) -> None:
        #: The open connections. If an interrupted caller drops one, the interpreter closes it.
        self.connections: weakref.WeakSet[Connection] = weakref.WeakSet()
        #: The running dials and probes.
        self.dials: set[asyncio.Task[None]] = set()
        self._links = links
        #: The most recently used is last.
        self._idle: list[Connection] = []
        #: The times of the latest misses. All times are on `native.monotonic()`.
        self._misses = collections.deque([-math.inf], MISSES_MIN)
        self._probe_at = math.inf
        self._paused_until = self._suspended_until = self._yields_until = -math.inf

    def take(self) -> Connection | None:
        """An idle connection, if there is one."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            is_recent = native.monotonic() - connection.idle_since < CHECK_SECONDS
            if self._is_current(connection) and (is_recent or not connection.is_readable(0)):
                return connection
            self.discard(connection)

    def put(self, connection: Connection) -> None:
        """Takes a connection whose call has its reply."""
        connection.idle_since = native.monotonic()
        self._idle.append(connection)

    def discard(self, connection: Connection) -> None:
        """Closes a connection."""
        connection.close()
        self.connections.discard(connection)

    def pause_dials(self) -> None:
        """Postpones the next dial."""
        self._paused_until = native.monotonic() + PAUSE_SECONDS

    def suspend(self) -> None:
        """Makes the next calls use the link."""
        self._suspended_until = native.monotonic() + PAUSE_SECONDS

    def give_way(self) -> None:
        """Empties the pool for a while, because the member may be full."""
        self._yields_until = native.monotonic() + YIELD_SECONDS

    def is_yielding(self) -> bool:
        """Whether the member may be full."""
        return native.monotonic() < self._yields_until

    def note_miss(self) -> bool:
        """A lock has found no connection. Returns whether to dial: rare locks would not gain."""
        now = native.monotonic()
        self._misses.append(now)
        return now - self._misses[0] < IDLE_SECONDS and self._may_grow()

    def dial(self, is_probe: bool = False) -> None:
        """Starts to open a connection, if the limits allow."""
        if (link := self._link()) and (is_probe or self._may_grow()):
            self._probe_at = native.monotonic() + (PROBE_SECONDS if is_probe else 0)
            dial = asyncio.create_task(self._open(link, is_probe))
            self.dials.add(dial)
            dial.add_done_callback(self.dials.discard)

    def probe_if_due(self) -> None:
        """A probe is due after each growth, and then every PROBE_SECONDS."""
        if self.connections and not self.dials and native.monotonic() >= self._probe_at:
            self.dial(is_probe=True)

    def trim(self) -> None:
        """Closes the idle connections that `take` would not return."""
        for connection in self._idle.copy():
            if not self._is_current(connection):
                with contextlib.suppress(ValueError):  # A caller has just taken it.
                    self._idle.remove(connection)
                    self.discard(connection)

    async def _open(self, link: Link, is_probe: bool) -> None:
        try:
            with contextlib.ExitStack() as cleanup:
                connection = Connection(self._links, link)
                cleanup.callback(connection.close)
                async with timers.timeout_in_ticks(CONNECT_SECONDS_MAX):
                    await connection.open()
                if not is_probe:
                    cleanup.pop_all()
                    self.connections.add(connection)
                    self.put(connection)
                elif await connection.is_sent_away():
                    raise ConnectionError("the member has no room")
        except Exception:  # The link still serves all calls, and reports its own failures.
            if link is self._links.settled():
                self.give_way()

    def _link(self) -> Link | None:
        is_open = native.monotonic() >= max(self._suspended_until, self._yields_until)
        return self._links.settled() if is_open else None

    def _is_current(self, connection: Connection) -> bool:
        is_fresh = native.monotonic() - connection.idle_since < IDLE_SECONDS
        return is_fresh and connection.link is self._link()

    def _may_grow(self) -> bool:
        has_room = len(self.dials) < min(DIALS_MAX, CONNECTIONS_MAX - len(self.connections))
        return has_room and native.monotonic() >= self._paused_until and self._link() is not None
