"""The start and the end of a session, and its new start in a forked child."""

import asyncio
import contextlib
import functools
from collections.abc import Iterator
from ssl import SSLContext
from types import TracebackType
from typing import Any, Self

from .belief import Lost
from .call import DEADLINE_SECONDS
from .cancel import CancelScope
from .channel import Channel
from .claimer import Claimer
from .clock import SECOND, Clock
from .fork import Process, process
from .holder import Configured
from .leadership import Leadership, stop_all
from .links import CLOSED, Links
from .outcome import OtherCluster, Unavailable
from .queries import Queries
from .terminate import EXIT_CODE, Termination

#: The shortest time that a closing session gives its releases, in seconds.
DRAIN_SECONDS_MIN = 0.25


class _State:
    """A session's state in one process."""

    def __init__(
        self, endpoints: list[str], tls: SSLContext | None, token: str | None, clock: Clock
    ) -> None:
        self.channel = Channel(Links(endpoints, tls, token, self._ttl_at_stake), clock)
        self.claimer = Claimer(self.channel)
        #: The calls that are taking leases, each with an event that is set when it has ended.
        self.takes: dict[CancelScope, asyncio.Event] = {}
        #: The running calls of `lead`.
        self.leaderships: set[Leadership] = set()
        self.termination: Termination | None = None

    # The shortest ttl of the grants that may exist, in seconds.
    def _ttl_at_stake(self) -> float | None:
        return min((guard.ttl for guard in self.claimer.guards()), default=None)


class Lifecycle(Queries):
    """A base class of `Session`."""

    def __init__(
        self,
        endpoints: list[str],
        clock: Clock | None = None,
        tls: SSLContext | None = None,
        token: str | None = None,
        namespace: str | None = None,
        holder: str | None = None,
    ) -> None:
        super().__init__(namespace)
        self._configured_holder = Configured(holder)
        #: Whether the start of the session fails without the cluster.
        self._connects_first = True
        self._is_closed = False
        self._new_state = functools.partial(_State, endpoints, tls, token)
        #: A child keeps its parent's state. Otherwise the parent's tasks would be finalized in it.
        self._states: dict[Process, _State] = {process(): self._new_state(clock or Clock())}

    @property
    def clock(self) -> Clock:
        """Holder time, in ns."""
        return self._channel.clock

    @clock.setter
    def clock(self, clock: Clock) -> None:
        self._channel.clock = clock

    async def close(self) -> None:
        """Stops the calls of `lead`, releases what is still held, within 5 s, and closes the
        connection. A forked child closes only what it has opened itself."""
        if (state := self._states.get(process())) is None:
            self._is_closed = True
            return
        try:
            await stop_all(tuple(state.leaderships))
        finally:
            try:
                self._is_closed = True
                await _close(state)
            finally:
                if state.termination is not None:
                    state.termination.end()

    async def __aenter__(self) -> Self:
        self._channel.check_usable()
        if self._connects_first:
            await self._open()
        self._state.termination = Termination(self.close)
        self._state.termination.begin()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.close()
        state = self._states.get(process())
        termination = None if state is None else state.termination
        if termination is not None and termination.is_last() and kind is asyncio.CancelledError:
            raise SystemExit(EXIT_CODE)

    @property
    def _state(self) -> _State:
        if (state := self._states.get(process())) is None:
            # The clock is new too, because a thread of the parent may own its lock.
            state = self._new_state(Clock())
            state.channel.is_closing = state.channel.links.is_closed = self._is_closed
            state = self._states.setdefault(process(), state)
        return state

    @property
    def _channel(self) -> Channel:
        return self._state.channel

    @property
    def _claimer(self) -> Claimer:
        return self._state.claimer

    @property
    def _leaderships(self) -> set[Leadership]:
        return self._state.leaderships

    async def _open(self) -> None:
        channel = self._channel
        channel.check_usable()
        if not await channel.links.first():
            raise Unavailable(channel.links.unreachable())

    @contextlib.contextmanager
    def _taking(self) -> Iterator[None]:
        """Surrounds a call that takes leases. A close ends it with Unavailable."""
        state = self._state
        state.channel.check_usable()
        if not state.channel.is_closing:
            with CancelScope() as scope:
                state.takes[scope] = asyncio.Event()
                try:
                    yield
                    return
                finally:
                    state.takes.pop(scope).set()
        raise Unavailable(CLOSED)


async def _close(state: _State) -> None:
    channel = state.channel
    channel.is_closing = True
    # Cancel the waiters first. Otherwise they would get the leases that are released next.
    for scope in state.takes:
        scope.cancel()
    for leadership in tuple(state.leaderships):
        leadership.abandon()
    for guard in state.claimer.guards():
        guard._grant.report(Lost(guard.token, "released", "its session was closed"))
        guard._note_loss_seen()
    # An `on_lost` callback, which is a background task, may close the session.
    channel.tasks -= {asyncio.current_task()}
    draining = asyncio.create_task(_drain(state))
    try:
        if not isinstance(channel.links.rejection(), OtherCluster):
            await asyncio.wait([draining], timeout=_drain_seconds(channel))
    finally:
        tasks: set[asyncio.Task[Any]] = {draining, *channel.tasks, *state.claimer.keys.cleanups}
        for task in tasks:
            task.cancel()
        await channel.links.close()
        await asyncio.wait(tasks, timeout=DEADLINE_SECONDS)


# `lead` and the close share one request timeout. Two would reach the 10 s after which Docker kills
# a program. A release that timed out long ago is not part of this shutdown.
def _drain_seconds(channel: Channel) -> float:
    since = channel.stepping_down_since
    waited = 0.0 if since is None else (channel.clock.now() - since) / SECOND
    if waited > 2 * DEADLINE_SECONDS:
        return DEADLINE_SECONDS
    return max(DEADLINE_SECONDS - waited, DRAIN_SECONDS_MIN)


# Each step can start work for the next.
async def _drain(state: _State) -> None:
    for ended in tuple(state.takes.values()):
        await ended.wait()
    if state.channel.tasks:
        await asyncio.wait(state.channel.tasks)
    for key in tuple(state.claimer.keys.cleanups.values()):
        await key.released.wait()
