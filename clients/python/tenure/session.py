"""A session with a cluster: the public calls that take leases, and the session's start and end."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from ssl import SSLContext
from types import TracebackType
from typing import Any, Self, TypeVar

from . import several
from .arguments import cooldown_ms, pool_size, seconds, sorted_names
from .belief import Lost
from .call import DEADLINE_SECONDS
from .cancel import CancelScope
from .channel import Channel
from .claimer import Claimer
from .clock import Clock
from .guard import Guard, Guards
from .links import CLOSED, Links, endpoint
from .once import once
from .outcome import Unavailable
from .period import Period
from .queries import Queries
from .request import Request
from .terminate import EXIT_CODE, Termination
from .tls import context as tls_context
from .tls import is_guarded
from .tls import token as token_of

Result = TypeVar("Result")

TTL_SECONDS = 15.0


def connect(
    *endpoints: str,
    tls: SSLContext | None = None,
    token: str | None = None,
    namespace: str | None = None,
) -> "Session":
    """A session over these members of one cluster (`HOST:PORT`, several separated by commas), for
    `async with`. Entering the block connects, and raises Unavailable if no member can be reached.
    Leaving it releases what is still held. For an `https://HOST:PORT` endpoint, it uses `tls` or
    the files in TENURE_CA, TENURE_CERT and TENURE_KEY. Its credential is `token`, or the one in
    TENURE_CREDENTIAL, TENURE_TOKEN_FILE or TENURE_TOKEN. Calls without a namespace use `namespace`,
    or else TENURE_NAMESPACE, or else `default`."""
    form = 'write connect("a:7400", "b:7400"), or connect("a:7400,b:7400")'
    if wrong := [one for one in endpoints if not isinstance(one, str)]:
        raise TypeError(f"an endpoint must be a string, not {wrong[0]!r}: {form}")
    if not endpoints:
        raise ValueError(f"connect needs at least one endpoint: {form}")
    found = [endpoint(one) for text in endpoints for one in text.split(",")]
    if tls is None and any(one.startswith("https://") for one in found):
        tls = tls_context()
    known_by = token_of(token)
    if known_by and (open_to_all := [one for one in found if not is_guarded(one)]):
        raise ValueError(
            f"sending a token to another machine requires TLS: write https://{open_to_all[0]}"
        )
    return Session(found, tls=tls, token=known_by, namespace=namespace)


class Session(Queries):
    """Created by `connect`. Times are in seconds unless stated otherwise; tokens and revisions are
    ints."""

    def __init__(
        self,
        endpoints: list[str],
        clock: Clock | None = None,
        tls: SSLContext | None = None,
        token: str | None = None,
        namespace: str | None = None,
    ) -> None:
        #: Holder time, in ns.
        self.clock = clock or Clock()
        self._links = Links(endpoints, tls, token, self._ttl_at_stake)
        super().__init__(Channel(self._links, self.clock), namespace)
        self._claimer = Claimer(self._channel)
        #: The calls that are taking leases, each with an event that is set when it has ended.
        self._takes: dict[CancelScope, asyncio.Event] = {}
        self._is_closing = False
        self._termination: Termination | None = None

    @property
    def instance(self) -> int:
        """The random number that distinguishes this session from other programs with the same
        holder name. Concurrent claims of one lease use further instances."""
        return self._channel.instance

    async def hold(
        self,
        name: str,
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: float | None = None,
        slots: int | None = None,
        reuse: bool = False,
    ) -> Guard:
        """Claims the lease, or waits for it in a first-in, first-out queue. The position in the
        queue survives a reconnect. Refused as `still_held` after `timeout` seconds, if given.

        With `slots`, it takes the lowest free lease of `NAME/0` to `NAME/(slots - 1)`.

        Other tasks of this session queue like any client. A caller that already runs under the
        lease gets NestedHold or, with `reuse`, the same guard, which only the outer block releases.
        """
        request = self._request(namespace, name, holder, ttl, value)
        if slots is not None:
            request = replace(request, slots=pool_size(slots))
        return await self._take(lambda: self._claimer.hold(request, self._timeout(timeout), reuse))

    async def claim(
        self,
        name: str,
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        within: float = DEADLINE_SECONDS,
    ) -> Guard:
        """Takes the lease if it is free, and keeps it. Refused as `held` otherwise. `within` limits
        the time for the response."""
        request = self._request(namespace, name, holder, ttl, value)
        return await self._take(lambda: self._claimer.claim(request, self._deadline(within)))

    async def once(
        self,
        name: str,
        *,
        per: float,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: float | None = None,
        count_failures: bool = False,
    ) -> Guard:
        """Takes the lease for a job that is scheduled every `per` seconds. Raises Done if the job
        has already run in this period. While another client runs the job, it waits in the queue.

        If the guard's block ends normally, the job counts as done for 0.9 periods from its start.
        After an exception, the next waiter runs the job, unless `count_failures` is set.

        Raises BadCall if `per` exceeds the namespace's limit for the cooldown of a release.
        """
        period = Period(cooldown_ms("per", per), count_failures)
        if not period.ms:
            raise ValueError(f"per is {per!r}: give the interval in seconds, such as per=86_400")
        request = replace(self._request(namespace, name, holder, ttl, value), period=period)
        return await self._take(lambda: once(self._claimer, request, self._timeout(timeout)))

    async def hold_all(
        self,
        names: Iterable[str],
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: float | None = None,
    ) -> Guards:
        """Waits until it holds all of up to 16 leases. Callers cannot deadlock, whatever the order
        of their names. After `timeout`, it is refused as `still_held`, and holds none."""
        requests = [
            self._request(namespace, name, holder, ttl, value) for name in sorted_names(names)
        ]
        return await self._take(
            lambda: several.hold_all(self._claimer, requests, self._timeout(timeout))
        )

    async def claim_all(
        self,
        names: Iterable[str],
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        within: float = DEADLINE_SECONDS,
    ) -> Guards:
        """Takes all of up to 16 leases if they are free, or none. In a refusal, `problem["name"]`
        is the first lease that prevents the claim."""
        requests = [
            self._request(namespace, name, holder, ttl, value) for name in sorted_names(names)
        ]
        return await self._take(
            lambda: several.claim_all(self._claimer, requests, self._deadline(within))
        )

    async def close(self) -> None:
        """Releases what is still held, within 5 s, and closes the connection. Belief ends at once.
        In a forked child it does nothing: leases and connection belong to the parent."""
        if self._channel.is_inherited():
            return
        try:
            await self._close()
        finally:
            if self._termination is not None:
                self._termination.end()

    async def __aenter__(self) -> Self:
        await self._open()
        self._termination = Termination(self.close)
        self._termination.begin()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.close()
        if (
            self._termination is not None
            and self._termination.is_last()
            and kind is asyncio.CancelledError
        ):
            raise SystemExit(EXIT_CODE)

    async def _open(self) -> None:
        self._channel.check_usable()
        if not await self._links.first():
            raise Unavailable(self._links.unreachable())

    async def _take(self, take: Callable[[], Awaitable[Result]]) -> Result:
        self._channel.check_usable()
        if not self._is_closing:
            with CancelScope() as scope:
                self._takes[scope] = asyncio.Event()
                try:
                    return await take()
                finally:
                    self._takes.pop(scope).set()
        raise Unavailable(CLOSED)

    async def _close(self) -> None:
        self._is_closing = True
        # Cancel the waiters first. Otherwise they would get the leases that are released next.
        for scope in self._takes:
            scope.cancel()
        for guard in self._claimer.guards():
            guard._grant.belief.end(Lost(guard.token, "released", "its session was closed"))
            guard.settle()
            guard._note_loss_seen()
        # An `on_lost` callback, which is a background task, may close the session.
        self._channel.tasks -= {asyncio.current_task()}
        draining = asyncio.create_task(self._drain())
        try:
            await asyncio.wait([draining], timeout=DEADLINE_SECONDS)
        finally:
            tasks: set[asyncio.Task[Any]] = {draining, *self._channel.tasks}
            tasks.update(self._claimer.keys.cleanups)
            for task in tasks:
                task.cancel()
            await self._links.close()
            await asyncio.wait(tasks, timeout=DEADLINE_SECONDS)

    # Each step can start work for the next.
    async def _drain(self) -> None:
        for ended in tuple(self._takes.values()):
            await ended.wait()
        if self._channel.tasks:
            await asyncio.wait(self._channel.tasks)
        for key in tuple(self._claimer.keys.cleanups.values()):
            await key.released.wait()

    def _request(
        self, namespace: str | None, name: str, holder: str, ttl: float, value: str | None
    ) -> Request:
        return Request.of(self._namespace(namespace), name, holder, ttl, value)

    def _deadline(self, within: float) -> int:
        return self._channel.after(seconds("within", within))

    def _timeout(self, timeout: float | None) -> int | None:
        return None if timeout is None else self._channel.after(seconds("timeout", timeout))

    # The shortest ttl of the grants that may exist, in seconds.
    def _ttl_at_stake(self) -> float | None:
        return min((guard.ttl for guard in self._claimer.guards()), default=None)
