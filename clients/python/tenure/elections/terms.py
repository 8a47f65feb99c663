"""One call of `election.lead`, without the part that runs the work, which differs between the APIs.

    begin_term ──▶ the work runs ──┬─ it ends by itself ─────────────────────┬─▶ end_term
        ▲                          └─ loss, revoke, margin, stop: cancelled ─┘       │
        └──────────────────────── unless stopped, or the work has ended by itself ───┘

Only `end_term` releases a lease that is still held, and its caller has waited for the work. A
work that fails by itself also leads to `begin_term`, which then pauses first.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Collection

from ..configuration.arguments import WrongWork
from ..connections.channel import Channel
from ..guard import Guard
from ..leases import blocks
from ..leases.retry import retry
from ..outcome import (
    LeaseLost,
    OtherCluster,
    TenureError,
    Unavailable,
    Unknown,
)
from ..runtime import timers
from ..runtime.cancel import CancelScope
from .changes import report_changes

#: How long a closing session waits for work to end, in seconds.
CLOSE_SECONDS = 3.0
#: The default pause before a work starts again, in seconds.
RESTART_SECONDS = 5.0
#: A work that fails at once must not flood the cluster.
RESTART_SECONDS_MIN = 0.25
#: The start of a grant's value while its work fails. The cluster counts such grants.
FAILURE_PREFIX = "failing: "
#: A call with `every` is slow after this many seconds, or after `every` if that is longer.
SLOW_CALL_SECONDS = 60.0

_log = logging.getLogger("tenure")


class Term:
    """One grant, while its work runs. It calls `cancel_work` at most once."""

    def __init__(self, guard: Guard, cancel_work: Callable[[], object], watches: bool) -> None:
        self.guard, self._cancel_work = guard, cancel_work
        #: The holder to which `end` transfers the grant, instead of releasing it.
        self.successor: str | None = None
        self.is_cancelled = False
        #: How long a cancelled blocking call may continue before its guard tells it to stop.
        self.finish_within = 0.0
        #: The value that `end` publishes before the release.
        self.last_value: str | None = None
        #: The error that ends `lead` after this term.
        self.failure: OtherCluster | None = None
        self.has_ended = asyncio.Event()
        self._grant = guard._grant
        self._grant.listeners.append(self._on_ending)
        self._grant.doom_listeners.append(self._on_ending)
        self._watch = asyncio.create_task(self._watch_lease()) if watches else None
        if guard.ending or self._grant.lost():
            self.cancel()

    def cancel(self) -> None:
        """Cancels the work."""
        if not self.is_cancelled:
            self.is_cancelled = True
            self._cancel_work()
            stop = ("cancelled", "its term is ending")
            if self.finish_within:
                timers.call_later(self.finish_within, self._grant.stop_work, *stop)
            else:
                self._grant.stop_work(*stop)

    def is_valid(self) -> bool:
        """Whether `lead` ends with the work's result or exception."""
        # The work can notice a revoke, and end, before it is cancelled.
        return not self.is_cancelled and self.guard._loss() is None and self.guard.ending is None

    async def end(self) -> None:
        """Releases the lease. After a failure, the session continues to release it."""
        self.is_cancelled = True
        if self._watch is not None:
            self._watch.cancel()
        try:
            with contextlib.suppress(TenureError):
                if self.successor is None:
                    release = self._grant.give_up("release", {}, after=self._publish())
                else:
                    release = self._grant.give_up("transfer", {"to": self.successor})
                if release is not None and self.failure is None:
                    await self._await_release(release)
        finally:
            self.has_ended.set()

    def _publish(self) -> asyncio.Task[None] | None:
        async def send() -> None:
            grant = self._grant
            body = grant.key.body(grant.belief.token) | {"ttl_ms": grant.belief.ttl_ms}
            with contextlib.suppress(TenureError):
                await grant.channel.ask("extend", **body, value=self.last_value)

        if self.last_value is None or self.guard._last_value or self._grant.lost():
            return None
        return self._grant.channel.spawn(send())

    # A close subtracts the time that this release has waited in vain from its own timeout.
    async def _await_release(self, release: asyncio.Task[TenureError | None]) -> None:
        channel = self._grant.channel
        channel.stepping_down_since = channel.clock.now()
        await asyncio.wait([release])
        if not release.cancelled() and not isinstance(release.result(), Unavailable | Unknown):
            channel.stepping_down_since = None

    def _on_ending(self) -> None:
        # The work may release the lease itself, and then continues.
        if not (self._grant.is_given_up and blocks.enclosing(self._grant)):
            self.cancel()

    async def _watch_lease(self) -> None:
        try:
            await report_changes(self._grant)
        except OtherCluster as error:
            self.failure = error
            self.cancel()
        except TenureError as error:
            _log.debug("a revoke of %r is noticed only at an extend: %s", self.guard.name, error)


class Leadership:
    """Any thread may call `stop` and read the fields. The rest runs on the session's loop."""

    def __init__(
        self,
        channel: Channel,
        campaign: Callable[[], Awaitable[Guard]],
        stop_margin: float,
        restart_after: float,
        watches: bool = True,
    ) -> None:
        #: Whether each term watches its lease. The terms of shards share one watch instead.
        self._watches = watches
        self._restart_after = restart_after
        #: The pause before the next campaign, in seconds.
        self._pause = 0.0
        self._stop_margin = stop_margin
        self.channel, self._campaign = channel, campaign
        self.is_stopped = False
        #: The term whose work has not ended.
        self.term: Term | None = None
        #: The error with which `lead` has failed.
        self.failure: Exception | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._cancel: Callable[[], None] = lambda: None

    def stop(self) -> None:
        """Cancels the campaign or the work. Safe in a signal handler."""
        self.is_stopped = True
        if self._loop is not None and not self.channel.is_inherited():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(lambda: self._cancel())

    def restarts_after(self, name: str, error: BaseException) -> bool:
        """The work has failed by itself. Returns whether `lead` campaigns again."""
        if isinstance(error, WrongWork):
            return False
        if self.term is not None:
            self.term.last_value = failure_value(error)
        self._pause = max(self._restart_after, RESTART_SECONDS_MIN)
        message = "the work of election %r has failed with %r: campaigning again in %g s"
        _log.error(message, name, error, self._pause, exc_info=error)
        return True

    async def begin_term(self, cancel_work: Callable[[], object]) -> Term | None:
        """Campaigns. None after `stop`."""
        self._loop = asyncio.get_running_loop()
        with CancelScope() as scope:
            self._cancel = scope.cancel
            if self._pause and not self.is_stopped:
                await timers.sleep(self._pause)
                self._pause = 0.0
            if not self.is_stopped and (guard := await retry(self.channel, self._campaign)):
                self.term = Term(guard, cancel_work, self._watches)
                self._cancel = self.term.cancel
                guard._grant.begin_work(self._stop_margin)
        return self.term

    async def end_term(self) -> None:
        """Steps down, if there is a term. The work must have ended."""
        term, self.term = self.term, None
        if term is not None:
            await term.end()
            if term.failure is not None and not self.is_stopped:
                raise term.failure


def failure_value(error: BaseException) -> str:
    """Names the error's class, or that of the first error in a group. A message can hold secrets."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return FAILURE_PREFIX + type(error).__name__


def log_cancelled(name: str, error: BaseException) -> None:
    """Reports the error of a cancelled work, which has no caller to raise it to."""
    if not (isinstance(error, LeaseLost) and error.name == name):
        _log.error("the work of election %r raised after its term", name, exc_info=error)


async def stop_all(leaderships: Collection[Leadership]) -> None:
    """Stops the calls of a closing session, and waits until they have stepped down."""
    for leadership in leaderships:
        leadership.stop()
    terms = [one.term for one in leaderships if one.term and not one.term.guard._grant.lost()]
    if not terms:
        return
    waits = [asyncio.create_task(term.has_ended.wait()) for term in terms]
    try:
        await timers.wait(waits, CLOSE_SECONDS)
    finally:
        for wait in waits:
            wait.cancel()
