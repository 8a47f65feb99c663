"""Keeps one connection (link) open, and fails over to the next endpoint.

connect ──▶ opening ──▶ current
   ▲           │ failed    │ lost, timed out, or asked to move
   └──backoff──┴───────────┘
"""

import asyncio
import contextlib
import logging
import random
import re
from collections.abc import Callable, Iterator
from ssl import SSLContext

from . import native, timers, tls
from .cluster import Belonging, ForeignCluster
from .credentials import CredentialSource
from .dial import Resolver
from .fork import Process, process
from .link import CredentialRejected, Link, MemberNotReady
from .mistakes import warn_once
from .outcome import OtherCluster, Refused, TenureError, Unavailable
from .patience import ResponseTimes
from .refresh import Refreshed

CONNECT_SECONDS_MAX = 2.0
#: The pauses before the first connection's retries after a 503, in seconds.
NOT_READY_PAUSES = (0.5, 0.5, 1.0, 1.0, 2.0)
#: While a grant could expire, an endpoint connects this long before the next one starts too.
HEAD_START_SECONDS = 0.5
#: Sessions that lose a member at the same time reconnect over this period, in seconds.
SPREAD_SECONDS = 0.25
#: How long the cluster keeps the place of a waiter whose acquire was cut, in seconds.
PLACE_SECONDS = 5.0
#: The longest pause during that time, in seconds.
RETURN_SECONDS_MAX = 0.5
#: A session that has been connected logs an outage after this many failed rounds.
OUTAGE_ROUNDS = 4
#: The shortest time between two warnings about an outage, in seconds.
OUTAGE_LOG_SECONDS = 60.0
#: How often a connected session reads its token file, in seconds.
TOKEN_POLL_SECONDS = 2.0
#: The first cluster version with schedules, standbys, and reports of timeouts.
SCHEDULES_SINCE = 10
#: The first cluster version with direct acquires, which can take a free lease in one log entry.
DIRECT_SINCE = 11
PORT_DEFAULT = 7400
CLOSED = "this session is closed; open another"
#: A path that needs no escaping, and that no proxy normalizes.
_PREFIX = re.compile(r"(/(?!\.\.?(/|$))[A-Za-z0-9._~-]+)*")

_log = logging.getLogger("tenure")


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
        raise ValueError(
            f"{text!r} is not an endpoint: write HOST:PORT, such as localhost:{PORT_DEFAULT}, or https://HOST:PORT"
        )
    return f"{'https://' if secured else ''}{host}:{port}{slash}{path}"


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
        #: The cluster version in the latest response to `hello`, or 0.
        self.cluster_version = 0
        self._resolver = Resolver()
        self.responses = ResponseTimes()
        self._at_stake = at_stake
        #: The argument of each open `urging` block.
        self._urgent_ttls: list[float] = []
        #: Until when the cluster keeps the place of an absent waiter, on `native.monotonic()`.
        self._place_until = 0.0
        self._next = 0
        self._current: Link | None = None
        self._left: list[Link] = []
        self._seeking: asyncio.Task[None] | None = None
        #: The address of the current link.
        self._at = ""
        self._moving: asyncio.Task[None] | None = None
        self._following: asyncio.Task[None] | None = None
        self._belonging = Belonging()
        #: Endpoints of other clusters that were reported, each once.
        self._reported: set[str] = set()
        #: When an outage was last logged, on `native.monotonic()`.
        self._outage_logged_at: float | None = None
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
    def is_connected(self) -> bool:
        """Whether the session has a link now. Thread-safe."""
        return self._current is not None and not self.closed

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
        """The error for waiting calls if every endpoint rejects the session. An endpoint that cannot
        be reached may belong to the session's cluster, so it is worth waiting for."""
        # Without a running reconnect, nothing would ever correct an old finding.
        is_seeking = self._seeking is not None and not self._seeking.done()
        if not is_seeking or not self._rejections.keys() >= set(self.endpoints):
            return None
        found = list(self._rejections.values())
        others = [one.cluster or "" for one in found if isinstance(one, ForeignCluster)]
        if len(others) == len(found):
            return OtherCluster(self._belonging.cluster or "", ", ".join(sorted(set(others))))
        message = (
            f"no endpoint accepts this session: {self._causes()}. The call has stopped waiting; "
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

    def hurry(self) -> None:
        """Shortens the pauses between reconnects while an absent waiter can keep its place."""
        self._place_until = native.monotonic() + PLACE_SECONDS

    @contextlib.contextmanager
    def urging(self, ttl: float) -> Iterator[None]:
        """Shortens the pauses between reconnects, as a held grant with this ttl does. The timeout of
        a connection stays, because the block can outlast the ttl by any time."""
        self._urgent_ttls.append(ttl)
        try:
            yield
        finally:
            self._urgent_ttls.remove(ttl)

    def unreachable(self) -> str:
        """An error message with each failed endpoint and its cause."""
        remedy = "start a member, or correct the endpoints"
        if any(isinstance(one, CredentialRejected) for one in self._rejections.values()):
            remedy = "put a valid token in TENURE_CREDENTIAL or TENURE_TOKEN_FILE, or pass token="
        return f"no endpoint could be reached: {self._causes()}; {remedy}"

    async def close(self) -> None:
        """Closes all links."""
        self.is_closed = True
        tasks = [task for task in (self._seeking, self._moving, self._following) if task]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        links = self._left + ([self._current] if self._current else [])
        await asyncio.gather(*(link.close() for link in links))

    def _causes(self) -> str:
        return ", ".join(f"{endpoint} ({cause})" for endpoint, cause in self.causes.items())

    def _seek_soon(self) -> asyncio.Task[None]:
        if self._seeking is None or self._seeking.done():
            self._seeking = asyncio.create_task(self._seek())
        return self._seeking

    async def _seek(self) -> None:
        # Wait first: thousands of sessions may have lost the same member at this moment.
        stake = self._at_stake()
        await timers.sleep(
            random.uniform(0.0, SPREAD_SECONDS if stake is None else min(SPREAD_SECONDS, stake / 8))
        )
        tries = 0
        while not self.closed and not await self._round():
            for listener in list(self.rejection_listeners):
                if error := self.rejection():
                    listener(error)
            tries += 1
            if tries >= OUTAGE_ROUNDS or not self.has_connected:
                self._log_outage()
            ttls = [ttl for ttl in (self._at_stake(), *self._urgent_ttls) if ttl is not None]
            seconds = pause(tries, min(ttls, default=None))
            is_urgent = native.monotonic() < self._place_until
            await timers.sleep(waiter_pause(seconds) if is_urgent else seconds)

    # Otherwise a program with a wrong endpoint or CA would wait silently forever. Calls that do not
    # wait, and rejected calls, report the cause in their errors.
    def _log_outage(self) -> None:
        now, last = native.monotonic(), self._outage_logged_at
        is_due = last is None or now - last >= OUTAGE_LOG_SECONDS
        if is_due and self.rejection_listeners and self.rejection() is None:
            self._outage_logged_at = now
            _log.warning("waiting for the cluster: %s", self.unreachable())

    # Tries each endpoint once, starting after the last one. A lost region silences several
    # endpoints, and their timeouts in turn could outlast a lease.
    async def _round(self) -> bool:
        self._saw_not_ready = False
        untried = len(self.endpoints)
        running: set[asyncio.Task[bool]] = set()
        try:
            while untried or running:
                if untried:
                    untried -= 1
                    running.add(asyncio.create_task(self._try_next()))
                head_start = HEAD_START_SECONDS if untried and self._at_stake() else None
                await timers.wait(running, head_start, asyncio.FIRST_COMPLETED)
                if any(attempt.done() and attempt.result() for attempt in running):
                    return True
                running = {attempt for attempt in running if not attempt.done()}
            return False
        finally:
            if losers := [attempt for attempt in running if attempt.cancel()]:
                await asyncio.wait(losers)

    async def _try_next(self) -> bool:
        address, self._next = self.endpoints[self._next], (self._next + 1) % len(self.endpoints)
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
        stake = self._at_stake()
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

    # With a single endpoint, stay: the member serves the session, or closes the link.
    def _going(self, link: Link, after: float) -> None:
        if (
            len(self.endpoints) > 1
            and link is self._current
            and not self.closed
            and (self._moving is None or self._moving.done())
        ):
            self._moving = asyncio.create_task(self._move(link, after))

    async def _move(self, link: Link, after: float) -> None:
        stake = self._at_stake()
        await timers.sleep(after if stake is None else min(after, stake / 8))
        left = self._at
        for _ in self.endpoints:
            address, self._next = self.endpoints[self._next], (self._next + 1) % len(self.endpoints)
            if address != left and await self._replace(link, address):
                return

    # The old token must fall out of use before an operator revokes it.
    async def _follow_token(self, tokens: Refreshed[str]) -> None:
        failures = 0
        while not self.closed:
            await timers.sleep(TOKEN_POLL_SECONDS * 2 ** min(failures, 4))
            token = await tokens.get(TOKEN_POLL_SECONDS)
            link, address = self._current, self._at
            if not link or link.credentials.token == token or await self._replace(link, address):
                failures = 0
            else:
                failures += 1
                warn_once(f"the new token is not in use yet: {address} ({self.causes[address]})")

    # Unlike `_round`, keeps using `link` until another is open. False if `address` has failed.
    async def _replace(self, link: Link, address: str) -> bool:
        try:
            other, followed = await self._open(address, CONNECT_SECONDS_MAX)
        except Exception as error:
            self.causes[address] = tls.cause(error)
            return False
        if self.closed or (link is not self._current and not followed):
            await other.close()
        else:
            self._left = [one for one in self._left if one.is_open()] + [link]
            self._use(other, address, followed)
            link.leave("the session has moved to another connection")
        return True

    # The link, and whether it leads to a successor of the session's cluster.
    async def _open(self, address: str, within: float) -> tuple[Link, bool]:
        self.check_open()
        credentials = await self._credentials.read(within / 2)
        try:
            link = await Link.open(
                address, self._resolver, credentials, within, self._lost, self._going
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
        self._current, self._at = link, address
        self.holder = link.welcome.get("holder")
        self.cluster_version = link.welcome.get("cluster_version", 0)
        if self._following is None and (tokens := self._credentials.tokens):
            self._following = asyncio.create_task(self._follow_token(tokens))
        if followed:
            # Late responses from the previous cluster are not valid in this one.
            for left in self._left:
                left.lose("the session has moved to another cluster")
        if link.away_after is not None:
            # Defer this, because the current move must finish before the next one starts.
            asyncio.get_running_loop().call_soon(self._going, link, link.away_after)

    def _lost(self, link: Link) -> None:
        if link is self._current and not self.closed:
            self._current = None
            self._left = [one for one in self._left if one.is_open()] + [link]
            self._seek_soon()
