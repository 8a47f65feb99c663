"""The idle connections of short locks.

A connection is used only while its link is the session's current one. So the pool follows each
failover, and each change of the credentials or endpoints. A caller never waits for a connection.
"""

import collections
import math
import weakref

from .. import native, timers
from ..link import Link
from ..links import CONNECT_SECONDS_MAX, Links
from .connection import Connection

#: The most connections, and the most that open at one time.
CONNECTIONS_MAX, DIALS_MAX = 32, 4
#: How long a connection stays idle, in seconds. It answers no pings in that time.
IDLE_SECONDS = 5.0
#: After this many idle seconds, a connection is checked before use. The check releases the GIL.
CHECK_SECONDS = 0.05
#: The pause of the dials after a failed dial or an adopted attempt, in seconds.
PAUSE_SECONDS = 2.0


class Pool:
    """`dial` runs on the session's loop. Any thread may call the rest."""

    def __init__(self, links: Links) -> None:
        #: The open connections. If an interrupted caller drops one, the interpreter closes it.
        self.connections: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._links = links
        #: The most recently used is last.
        self._idle: collections.deque[Connection] = collections.deque()
        self._dials = 0
        #: On `native.monotonic()`.
        self._missed_at = self._paused_at = -math.inf

    def take(self) -> Connection | None:
        """An idle connection, if there is one."""
        while connection := self._pop(is_newest=True):
            is_recent = native.monotonic() - connection.idle_since < CHECK_SECONDS
            if self._is_current(connection) and (is_recent or not connection.is_readable(0)):
                return connection
            self.discard(connection)
        return None

    def put(self, connection: Connection) -> None:
        """Takes a connection whose call has its reply."""
        connection.idle_since = native.monotonic()
        self._idle.append(connection)

    def discard(self, connection: Connection) -> None:
        """Closes a connection."""
        connection.close()
        self.connections.discard(connection)

    def pause(self) -> None:
        """Postpones the next dial."""
        self._paused_at = native.monotonic()

    def note_miss(self) -> bool:
        """A lock has found no connection. Returns whether to dial: rare locks would not gain."""
        previous, self._missed_at = self._missed_at, native.monotonic()
        return self._missed_at - previous < IDLE_SECONDS and self._link_to_dial() is not None

    async def dial(self) -> None:
        """Adds a connection, if the limits allow."""
        if (link := self._link_to_dial()) is None:
            return
        connection = None
        self._dials += 1
        try:
            connection = Connection(self._links, link)
            self.connections.add(connection)
            async with timers.timeout_in_ticks(CONNECT_SECONDS_MAX):
                await connection.open()
            self.put(connection)
        except Exception:  # The link still serves all calls, and reports its own failures.
            self.pause()
        finally:
            self._dials -= 1
            if connection is not None and not connection.idle_since:
                self.discard(connection)

    def trim(self) -> None:
        """Closes the idle connections that `take` would not return."""
        while connection := self._pop(is_newest=False):
            if self._is_current(connection):
                self._idle.appendleft(connection)
                return
            self.discard(connection)

    def _pop(self, is_newest: bool) -> Connection | None:
        try:
            return self._idle.pop() if is_newest else self._idle.popleft()
        except IndexError:
            return None

    def _is_current(self, connection: Connection) -> bool:
        is_fresh = native.monotonic() - connection.idle_since < IDLE_SECONDS
        return is_fresh and connection.link is self._links.settled()

    def _link_to_dial(self) -> Link | None:
        has_room = len(self.connections) < CONNECTIONS_MAX and self._dials < DIALS_MAX
        is_paused = native.monotonic() < self._paused_at + PAUSE_SECONDS
        return self._links.settled() if has_room and not is_paused else None
