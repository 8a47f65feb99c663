"""Keeps one connection (link) open, and fails over to the next endpoint.

connect ──▶ opening ──▶ current
   ▲           │ failed    │ lost, timed out, silent, or asked to move
   └──backoff──┴───────────┘
"""

import asyncio
import logging
import random
from collections.abc import Callable, Coroutine
from ssl import SSLContext
from typing import Any

from ..configuration import tls
from ..configuration.credentials import CredentialSource
from ..configuration.endpoints import refresher
from ..configuration.mistakes import warn_once
from ..outcome import OtherCluster, Refused, TenureError, Unavailable
from ..runtime import native, timers
from ..runtime.fork import Process, process
from ..runtime.refresh import Refreshed
from .cluster import Belonging, ForeignCluster
from .dial import Resolver
from .hedge import ResponseTimes
from .link import CredentialRejected, Link, MemberNotReady
from .race import race
from .rest import Rest
from .urgency import Urgency
from .visit import Visit

CONNECT_SECONDS_MAX = 2.0
#: The pauses before the first connection's retries after a 503, in seconds.
NOT_READY_PAUSES = (0.5, 0.5, 1.0, 1.0, 2.0)
#: Sessions that lose a member at the same time reconnect over this period, in seconds.
SPREAD_SECONDS = 0.25
#: After an overdue response, a pong has this many seconds before another connection is tried too.
PONG_HEAD_START_SECONDS = 0.25
#: The longest pause while the cluster keeps the place of an absent waiter, in seconds.
RETURN_SECONDS_MAX = 0.5
#: A session that has been connected logs an outage after this many failed rounds.
OUTAGE_ROUNDS = 4
#: The shortest time between two warnings about an outage, in seconds.
OUTAGE_LOG_SECONDS = 60.0
#: How often a connected session reads its token file or access file, in seconds.
FILE_POLL_SECONDS = 2.0
CLOSED = "this session is closed; open another"

_log = logging.getLogger("tenure")


def pause(tries: int, ttl: float | None) -> float:
    """The delay in seconds before retry number `tries`, counted from 1.

    The upper bound starts at 250 ms and doubles up to 10 s. If a grant could expire, it is at
    most an eighth of `ttl`. The delay is a random time between half the bound and the bound.
    """
    most = min(0.25 * 2.0 ** min(tries - 1, 10), 10.0)
    # Several retries must fit into half a ttl.
    most = most if ttl is None else min(most, ttl / 8)
    return most * random.uniform(0.5, 1.0)


def waiter_pause(seconds: float) -> float:
    """Shortens a pause so that a waiter keeps its place in the queue."""
    return min(seconds, RETURN_SECONDS_MAX * random.uniform(0.5, 1.0))


def inherited(opener: Process) -> Unavailable:
    """The error for a call whose guard or watch another process created."""
    return Unavailable(
        f"this call belongs to process {opener[0]}, and this process is forked from it: "
        "take the lease or start the watch again after the fork"
    )


class Links:
    """The connections of one session. `at_stake` returns the shortest ttl of the grants that may
    exist, in seconds."""

    def __init__(
        self,
        endpoints: list[str],
        tls: SSLContext | None,
        token: str | None,
        at_stake: Callable[[], float | None],
    ) -> None:
        self.endpoints = endpoints
        self._endpoint_file = refresher(endpoints)
        self._credentials = CredentialSource(tls, token)
        #: Each endpoint's latest failure since the last successful connection.
        self.causes: dict[str, str] = {}
        #: The endpoints whose latest attempt in that time found another cluster or got a 401.
        self._rejections: dict[str, ForeignCluster | CredentialRejected] = {}
        #: Whether an endpoint has responded with 503 in the latest round.
        self._saw_not_ready = False
        #: One for each waiting call. Called after each round in which all endpoints have rejected
        #: the session.
        self.rejection_listeners: set[Callable[[TenureError], None]] = set()
        #: The only holder name that the credential may use, if a member has named one.
        self.holder: str | None = None
        self._resolver = Resolver()
        self.responses = ResponseTimes()
        self.urgency = Urgency(at_stake)
        self._rest = Rest(self.urgency)
        #: The latest link that its member has sent away. A member may repeat that request.
        self._sent_away: Link | None = None
        self._next = 0
        self._current: Link | None = None
        self._left: list[Link] = []
        self._seeking: asyncio.Task[None] | None = None
        #: The address of the current link.
        self._at = ""
        self._visit = Visit()
        #: The latest background task for each purpose.
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._belonging = Belonging()
        #: Endpoints of other clusters that were reported, each once.
        self._reported: set[str] = set()
        #: When an outage was last logged, on `native.monotonic()`.
        self._outage_logged_at: float | None = None
        #: The link and its count of reads at the latest warning about a silent member.
        self._silence_logged: tuple[Link, int] | None = None
        self.is_closed = False
        #: The process that opened the session.
        self.process = process()

    @property
    def closed(self) -> bool:
        """Whether the session is closed, or was inherited through a fork."""
        return self.is_closed or self.process != process()

    @property
    def has_connected(self) -> bool:
        """Whether the session has ever had a link."""
        return self._belonging.cluster is not None

    @property
    def cluster(self) -> str | None:
        """The id of the session's cluster. Thread-safe."""
        return self._belonging.cluster

    def settled(self) -> Link | None:
        """The current link, unless its member has asked the session to move. Thread-safe."""
        link = self._current
        return link if link and link.away_after is None and not self.is_closed else None

    @property
    def is_connected(self) -> bool:
        """Whether the session has a link now. Thread-safe."""
        return self._current is not None and not self.closed

    def has_alternative(self) -> bool:
        """Whether a reconnect would try another endpoint or address than the current link has."""
        return self.endpoints != [self._at] or self._visit.addresses > 1

    def check_open(self) -> None:
        """Raises Unavailable if the session is closed, or belongs to another process."""
        if self.process != process():
            raise inherited(self.process)
        if self.is_closed:
            raise Unavailable(CLOSED)

    async def first(self) -> bool:
        """Opens the first link. False if no endpoint can be reached."""
        pauses = list(NOT_READY_PAUSES)
        while not await self._round():
            if not (self._saw_not_ready and pauses):
                return False
            await timers.sleep(pauses.pop(0))
        return True

    def current(self) -> Link | None:
        """The current link, if there is one. Raises as `check_open` does."""
        self.check_open()
        return self._current

    async def get(self) -> Link:
        """The current link. Waits until there is one."""
        while (link := self.current()) is None:
            # Cancelling this caller must not cancel the reconnect, which other calls need.
            await asyncio.wait([self._seek_soon()])
        return link

    def rejection(self) -> TenureError | None:
        """The error for calls if every endpoint rejects the session. An endpoint that cannot be
        reached may belong to the session's cluster, so it is worth waiting for."""
        # Without a running reconnect, nothing would ever correct an old finding.
        is_seeking = self._seeking is not None and not self._seeking.done()
        if not is_seeking or not self._rejections.keys() >= set(self.endpoints):
            return None
        found = list(self._rejections.values())
        others = [one.cluster or "" for one in found if isinstance(one, ForeignCluster)]
        if len(others) == len(found):
            return OtherCluster(self._belonging.cluster or "", ", ".join(sorted(set(others))))
        message = (
            f"no endpoint accepts this session: {self._causes()}. Replace the token file, or "
            "restart the program with a valid token or certificate"
        )
        return Refused({"code": "unauthenticated", "message": message})

    def leave_member(self, cause: str) -> str:
        """Advances to the next endpoint, and returns the previous endpoint."""
        if self._current is not None:
            self._current.leave(cause)
        return self._at

    async def renew(self, link: Link) -> bool:
        """After `unauthenticated`: if the files have other credentials than `link`, leaves
        that link, and returns true."""
        if await self._credentials.read(self._connect_seconds() / 2) == link.credentials:
            return False
        link.leave("its credential was replaced")
        return True

    def suspect(self, link: Link) -> None:
        """Tries other connections until `link` answers the ping that it has just sent."""
        self._start("escape", lambda: self._escape(link, PONG_HEAD_START_SECONDS))

    def unreachable(self) -> str:
        """An error message with each failed endpoint and its cause. Thread-safe."""
        remedy = "start a member, or correct the endpoints"
        if any(isinstance(one, CredentialRejected) for one in self._rejections.copy().values()):
            remedy = "put a valid token in TENURE_CREDENTIAL or TENURE_TOKEN_FILE, or pass token="
        return f"no endpoint could be reached: {self._causes()}; {remedy}"

    async def close(self) -> None:
        """Closes all links."""
        self.is_closed = True
        tasks = [task for task in (self._seeking, *self._tasks.values()) if task]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        links = self._left + ([self._current] if self._current else [])
        await asyncio.gather(*(link.close() for link in links))

    def _causes(self) -> str:
        return ", ".join(f"{address} ({cause})" for address, cause in self.causes.copy().items())

    # Does nothing while the previous task with this purpose runs.
    def _start(self, purpose: str, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        if not self.closed and (purpose not in self._tasks or self._tasks[purpose].done()):
            self._tasks[purpose] = asyncio.create_task(work())

    def _seek_soon(self) -> asyncio.Task[None]:
        if self._seeking is None or self._seeking.done():
            self._seeking = asyncio.create_task(self._seek())
        return self._seeking

    async def _seek(self) -> None:
        # Wait first: thousands of sessions may have lost the same member at this moment.
        stake = self.urgency.at_stake()
        await timers.sleep(
            random.uniform(0.0, SPREAD_SECONDS if stake is None else min(SPREAD_SECONDS, stake / 8))
        )
        await self._rest.wait()
        tries = 0
        while not self.closed and not await self._round():
            for listener in list(self.rejection_listeners):
                if error := self.rejection():
                    listener(error)
            tries += 1
            if tries >= OUTAGE_ROUNDS or not self.has_connected:
                self._log_outage()
            seconds = pause(tries, self.urgency.shortest_ttl())
            await timers.sleep(waiter_pause(seconds) if self.urgency.is_place_kept() else seconds)

    # Otherwise a program with a wrong endpoint or CA would wait silently forever. Calls that do not
    # wait, and rejected calls, report the cause in their errors.
    def _log_outage(self) -> None:
        if self.rejection_listeners and self.rejection() is None:
            self._warn_rarely(f"waiting for the cluster: {self.unreachable()}")

    def _warn_rarely(self, message: str) -> None:
        now, last = native.monotonic(), self._outage_logged_at
        if last is None or now - last >= OUTAGE_LOG_SECONDS:
            self._outage_logged_at = now
            _log.warning("%s", message)

    # Tries each endpoint once, starting after the last one.
    async def _round(self) -> bool:
        self._saw_not_ready = False
        await self._read_endpoints()
        is_urgent = self.urgency.at_stake() is not None or self.urgency.is_pressing()
        return await race(self._try_next, len(self.endpoints), is_urgent, self.urgency.is_pressing)

    # A dial that was cancelled must not use up the turn of its endpoint.
    def _prefer_next_address(self) -> None:
        if self._at in self.endpoints:
            self._next = self.endpoints.index(self._at)
            if not self._visit.has_untried_address():
                self._next_endpoint()

    def _next_endpoint(self) -> str:
        address = self.endpoints[self._next]
        self._next = (self._next + 1) % len(self.endpoints)
        return address

    async def _try_next(self) -> bool:
        address = self._next_endpoint()
        try:
            link, followed = await self._open(address, self._connect_seconds())
        except Exception as error:  # After any failure, try the next endpoint.
            self._note_failure(address, error)
            return False
        if self._current is not None and not followed:
            link.lose("another connection was faster")
            return True
        self._use(link, address, followed)
        self.causes.clear()
        self._rejections.clear()
        return True

    def _connect_seconds(self) -> float:
        stake = self.urgency.at_stake()
        if stake is None:
            return CONNECT_SECONDS_MAX
        return min(CONNECT_SECONDS_MAX, max(stake / 6, 0.1))

    def _note_failure(self, address: str, error: Exception) -> None:
        self.causes[address] = tls.cause(error)
        self._saw_not_ready |= isinstance(error, MemberNotReady)
        self._rejections.pop(address, None)
        if isinstance(error, CredentialRejected) or (
            isinstance(error, ForeignCluster) and error.cluster is not None
        ):
            self._rejections[address] = error

    # With a single address, stay: the member serves the session, or closes the link.
    def _going(self, link: Link) -> None:
        if link is not self._current:
            return
        is_first, self._sent_away = link is not self._sent_away, link
        if is_first and self._rest.note_going(self._visit.age(), len(self.endpoints)):
            self._warn_rarely(
                f"every member turns this client away: {self._at} ({link.away_reason})"
            )
        if self.has_alternative():
            self._start("move", self._move)

    # The next member may ask the session to move on, too.
    async def _move(self) -> None:
        while (link := self._current) and (after := link.away_after) is not None:
            stake = self.urgency.at_stake()
            await timers.sleep(after if stake is None else min(after, stake / 8))
            await self._rest.wait()
            if not self.has_alternative() or not await self._replace_member(link):
                return

    def _silent(self, link: Link) -> None:
        if self._silence_logged != (link, link.socket.reads):
            self._silence_logged = (link, link.socket.reads)
            _log.warning("the member at %s is silent: trying another connection", self._at)
            self.urgency.hurry()
        self._start("escape", lambda: self._escape(link, 0))

    # The waiters keep the link, and their places, until another opens: all members may be paused.
    async def _escape(self, link: Link, after: float) -> None:
        await timers.sleep(after)
        tries = 0
        while link is self._current and link.silence.is_silent():
            if not await self._replace_member(link, is_silent=True):
                tries += 1
                await timers.sleep(min(pause(tries, None), CONNECT_SECONDS_MAX))

    async def _replace_member(self, link: Link, *, is_silent: bool = False) -> bool:
        # Any endpoint may be a balancer, which sends the next connection to another member.
        may_return = link.addresses > 1 or is_silent
        left = self._at if self.has_alternative() and not may_return else None
        self._prefer_next_address()

        async def attempt() -> bool:
            address = self._next_endpoint()
            return address != left and await self._replace(link, address, is_silent=is_silent)

        def may_repeat() -> bool:
            return is_silent and link.silence.is_silent() and self.urgency.is_pressing()

        return await race(attempt, len(self.endpoints), True, may_repeat)

    async def _follow_endpoints(self) -> None:
        while not self.closed:
            await timers.sleep(FILE_POLL_SECONDS)
            await self._read_endpoints()

    async def _read_endpoints(self) -> None:
        if self._endpoint_file is None:
            return
        endpoints = await self._endpoint_file.get(self._connect_seconds() / 4)
        if endpoints != self.endpoints:
            self.endpoints = endpoints
            self._next = 0
            self.causes.clear()
            self._rejections.clear()

    # The old token must fall out of use before an operator revokes it.
    async def _follow_token(self, tokens: Refreshed[str]) -> None:
        failures = 0
        while not self.closed:
            await timers.sleep(FILE_POLL_SECONDS * 2 ** min(failures, 4))
            token = await tokens.get(FILE_POLL_SECONDS)
            link, address = self._current, self._at
            if not link or link.credentials.token == token or await self._replace(link, address):
                failures = 0
            else:
                failures += 1
                warn_once(f"the new token is not in use yet: {address} ({self.causes[address]})")

    # Unlike `_round`, keeps using `link` until another is open. False if `address` has failed.
    async def _replace(self, link: Link, address: str, *, is_silent: bool = False) -> bool:
        try:
            other, followed = await self._open(address, CONNECT_SECONDS_MAX)
        except Exception as error:
            self.causes[address] = tls.cause(error)
            return False
        has_recovered = is_silent and not link.silence.is_silent()
        if self.closed or ((link is not self._current or has_recovered) and not followed):
            await other.close()
        else:
            self._left = [one for one in self._left if one.is_open()] + [link]
            self._use(other, address, followed)
            if is_silent:
                link.abandon("its member is silent")
            else:
                link.leave("the session has moved to another connection")
        return True

    # The link, and whether it leads to a successor of the session's cluster.
    async def _open(self, address: str, within: float) -> tuple[Link, bool]:
        self.check_open()
        credentials = await self._credentials.read(within / 2)
        try:
            link = await Link.open(
                address, self._resolver, credentials, within, self._lost, self._going, self._silent
            )
        except CredentialRejected:
            if await self._credentials.read(within / 2) == credentials:
                raise
            return await self._open(address, within)
        try:
            followed = self._belonging.admit(link.welcome)
        except ForeignCluster as error:
            link.lose(str(error))
            if address not in self._reported:
                self._reported.add(address)
                _log.warning("%s: %s", address, error)
            raise
        if link.cause is not None:
            raise ConnectionError(link.cause)
        return link, followed

    def _use(self, link: Link, address: str, followed: bool) -> None:
        self._visit.record(link.addresses, address == self._at)
        self._current, self._at = link, address
        self.holder = link.welcome.get("holder")
        if followed:
            # Late responses from the previous cluster are not valid in this one.
            for left in self._left:
                left.lose("the session has moved to another cluster")
        if tokens := self._credentials.tokens:
            self._start("token", lambda: self._follow_token(tokens))
        if self._endpoint_file is not None:
            self._start("endpoints", self._follow_endpoints)
        if link.away_after is not None:
            self._going(link)

    def _lost(self, link: Link) -> None:
        if link is self._current and not self.closed:
            self._current = None
            self._left = [one for one in self._left if one.is_open()] + [link]
            for purpose in self._tasks.keys() & {"escape", "move"}:
                self._tasks[purpose].cancel()  # Its dials would add to those of the reconnect.
            self._prefer_next_address()
            self._seek_soon()
