"""One call of `session.shards`: a worker that always waits in a pool, and follows the cluster's advice.

    waiter ──grant──▶ a term, in which the work starts again and again ──▶ transfer, or release
       ▲                                    ▲
       └── the share ──── the poll ──── the moves cancel terms

Each waiter and its term are one `Leadership`, so a loss, a close and a shutdown act as in `lead`.
"""

import asyncio
import contextlib
import inspect
import logging
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Protocol, cast

from ..configuration.arguments import Duration, margin_seconds, pool_size, random_instance, seconds
from ..connections.channel import Channel
from ..guard import Guard, Shard
from ..leases.claimer import Claimer
from ..leases.grant import Grant
from ..leases.request import Request
from ..outcome import Refused, TenureError
from ..results import Fields
from ..runtime import timers
from ..runtime.cancel import CancelScope
from .changes import report_pool_changes
from .terms import (
    CLOSE_SECONDS,
    RESTART_SECONDS_MIN,
    SLOW_CALL_SECONDS,
    Leadership,
    Term,
    failure_value,
)
from .work import run_term

#: A worker keeps a waiter for each slot that it lacks, within these limits.
WAITERS_MIN, WAITERS_MAX = 2, 32
#: The time from a poll to the next after a grant, and after an error, in seconds.
POLL_SECONDS_MIN, POLL_SECONDS = 0.1, 1.0
#: A work that has run for this long no longer counts as failing, in seconds.
RECOVERY_SECONDS = 300.0

Work = Callable[[Shard], Awaitable[object]]

_log = logging.getLogger("tenure")


class Host(Protocol):
    """What a worker needs from its session."""

    @property
    def _channel(self) -> Channel: ...

    @property
    def _claimer(self) -> Claimer: ...

    @property
    def _leaderships(self) -> set[Leadership]: ...

    async def _take_waiting(
        self,
        holder: str | None,
        timeout: Duration | None,
        take: Callable[[str, int | None], Awaitable[Guard]],
    ) -> Guard: ...


@dataclass(frozen=True)
class Options:
    """Checked arguments. Durations are in seconds."""

    count: int
    stop_margin: float
    restart_after: float
    #: The pause after a work has returned, if that is its normal end.
    every: float | None

    @staticmethod
    def of(
        count: int,
        ttl: Duration,
        stop_margin: Duration | None,
        restart_after: Duration,
        every: Duration | None = None,
    ) -> Options:
        """From the arguments of a call."""
        ttl = seconds("ttl", ttl)
        return Options(
            pool_size(count, "count"),
            margin_seconds(stop_margin, ttl),
            max(seconds("restart_after", restart_after), RESTART_SECONDS_MIN),
            None if every is None else seconds("every", every),
        )


class Worker:
    """Any thread may call `stop`. The rest runs on the session's loop."""

    def __init__(
        self, host: Host, request: Request, holder: str | None, options: Options, work: Work
    ) -> None:
        self._host, self._channel, self._leaderships = host, host._channel, host._leaderships
        self._request = replace(request, slots=options.count, standby=True)
        self._given_holder, self._options, self._work = holder, options, work
        #: The name of this call's waiters. It is known once the session has connected.
        self._holder: str | None = None
        #: The waiters, oldest first, and the terms, by their tokens.
        self._waiters: list[Leadership] = []
        self._terms: dict[int, Term] = {}
        self._share = 0
        self._tasks: set[asyncio.Task[None]] = set()
        self._warnings: list[str] = []
        self._is_poll_due = asyncio.Event()
        self._is_stopped = False
        self._stopped = asyncio.Event()
        self._failure: BaseException | None = None
        self._loop: asyncio.AbstractEventLoop | None = None

    async def run(self) -> None:
        """Returns after `stop` or the session's close, once all work has ended."""
        self._loop = asyncio.get_running_loop()
        self._channel.check_usable()
        helpers = [asyncio.create_task(self._poll()), asyncio.create_task(self._watch())]
        try:
            self._adjust_waiters()
            if not self._is_stopped:
                await self._stopped.wait()
        finally:
            self._stop_now()
            for helper in helpers:
                helper.cancel()
            await self._await_tasks()
        if self._failure is not None:
            raise self._failure

    def stop(self) -> None:
        """Leaves the queue, and cancels all work at once. Does not wait."""
        self._is_stopped = True
        if self._loop is not None and not self._channel.is_inherited():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self._stop_now)

    def _stop_now(self) -> None:
        self._is_stopped = True
        self._stopped.set()
        self._adjust_waiters()
        for term in self._terms.values():
            term.cancel()

    # A further cancellation must not release a lease under running work.
    async def _await_tasks(self) -> None:
        interruption = None
        while self._tasks:
            try:
                await asyncio.wait(self._tasks)
            except asyncio.CancelledError as error:
                interruption = error
        if interruption is not None:
            raise interruption

    def _adjust_waiters(self) -> None:
        lacks = min(max(self._share - len(self._terms), WAITERS_MIN), WAITERS_MAX)
        wanted = 0 if self._is_stopped else lacks
        while len(self._waiters) > wanted:
            self._waiters.pop().stop()
        while len(self._waiters) < wanted:
            margin = self._options.stop_margin
            waiter = Leadership(self._channel, self._acquire, margin, 0, watches=False)
            self._waiters.append(waiter)
            self._leaderships.add(waiter)
            task = asyncio.create_task(self._serve(waiter))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _acquire(self) -> Guard:
        async def take(holder: str, _: int | None) -> Guard:
            await self._channel.default_holder(None)
            if self._holder is None:
                # Calls with one name would count as one worker. Some credentials allow no other.
                is_fixed = self._channel.links.holder is not None
                self._holder = holder if is_fixed else f"{holder}:{secrets.token_hex(3)}"
                self._is_poll_due.set()
            request = replace(self._request.by(self._holder), instance=random_instance())
            return await self._host._claimer.hold(request, None)

        return await self._host._take_waiting(self._given_holder, None, take)

    async def _serve(self, waiter: Leadership) -> None:
        cancelled = asyncio.Event()
        try:
            term = await waiter.begin_term(cancelled.set)
            if waiter in self._waiters:
                self._waiters.remove(waiter)
                if term is None or waiter.is_stopped:  # The session closes.
                    self._stop_now()
            if term is not None:
                await self._serve_term(waiter, term, cancelled)
        except asyncio.CancelledError:
            self._stop_now()
            raise
        except BaseException as error:  # In a task, SystemExit would stop the loop at once.
            self._failure = self._failure or error
            self._stop_now()
        finally:
            self._leaderships.discard(waiter)

    async def _serve_term(self, waiter: Leadership, term: Term, cancelled: asyncio.Event) -> None:
        term.finish_within = 0 if self._options.every is None else CLOSE_SECONDS
        earlier = [one for one in self._terms.values() if one.guard.slot == term.guard.slot]
        try:
            self._terms[term.guard.token] = term
            self._adjust_waiters()
            self._is_poll_due.set()
            # After a loss, this worker can get the slot again while its old work still runs.
            for lost in earlier:
                lost.cancel()
                await lost.has_ended.wait()
            if not waiter.is_stopped:
                await run_term(
                    term, cancelled, lambda _: _Shard(term, self._options).run(self._work)
                )
            if term.guard._grant.is_given_up:
                await self._pause_after_release(term.guard)
        finally:
            del self._terms[term.guard.token]
            await waiter.end_term()

    # A waiter gets the slot again at once. Its term waits for this one, so the work cannot spin.
    async def _pause_after_release(self, guard: Guard) -> None:
        _log.warning(
            "the work of shard %r has released its lease: leave that to `shards`", guard.name
        )
        with contextlib.suppress(TimeoutError):
            async with timers.timeout(self._options.restart_after):
                await self._stopped.wait()

    async def _poll(self) -> None:
        pause: float | None = None
        while True:
            with contextlib.suppress(TimeoutError):
                async with timers.timeout(pause):
                    await self._is_poll_due.wait()
            self._is_poll_due.clear()
            wait = await self._follow_advice()
            # A grant may mean that a worker has left. It hastens the poll, except at a busy member.
            await timers.sleep(POLL_SECONDS_MIN if wait <= POLL_SECONDS else wait)
            pause = wait - POLL_SECONDS_MIN if POLL_SECONDS_MIN < wait <= POLL_SECONDS else 0

    # Returns the seconds until the next poll. Without advice, the pool still gives each slot an owner.
    async def _follow_advice(self) -> float:
        pool = {"namespace": self._request.namespace, "name": self._request.name}
        try:
            advice: Fields = await self._channel.ask(
                "shards", **pool, holder=self._holder, slots=self._options.count
            )
        except Refused as refusal:
            self._warn([f"the shards of {pool['name']!r} are not balanced: {refusal.code}"])
            return POLL_SECONDS
        except TenureError:
            return POLL_SECONDS
        self._warn(advice["warnings"])
        self._share = advice["share"]
        self._adjust_waiters()
        for move in advice["moves"]:
            if (term := self._terms.get(int(move["token"]))) is not None:
                term.successor = move["to"]
                term.cancel()
        return float(advice["wait_ms"] / 1_000)

    def _warn(self, warnings: list[str]) -> None:
        for warning in warnings:
            if warning not in self._warnings:
                _log.warning("%s", warning)
        self._warnings = warnings

    async def _watch(self) -> None:
        def grant_of(token: int) -> Grant | None:
            return term.guard._grant if (term := self._terms.get(token)) else None

        try:
            await report_pool_changes(self._channel, self._request, grant_of)
        except TenureError as error:
            _log.debug("a revoke of a shard is noticed only at an extend: %s", error)


class _Shard:
    """Starts the work of one term again and again. If a failure ended the term, a broken worker
    would become the poorest, and attract healthy shards."""

    def __init__(self, term: Term, options: Options) -> None:
        self._term, self._guard, self._options = term, term.guard, options
        #: The value that this shard has published. It is empty unless the work fails.
        self._value = ""

    async def run(self, work: Work) -> None:
        grant, every = self._guard._grant, self._options.every
        while self._is_working():
            if every is not None:
                grant.slow_at = grant.channel.after(max(every, SLOW_CALL_SECONDS))
            recovery = self._value and timers.call_later(RECOVERY_SECONDS, self._publish, "")
            try:
                pause = await self._call(work)
            finally:
                grant.slow_at = None
                if recovery:
                    recovery()
            if self._is_working():
                await timers.sleep(pause)

    def _is_working(self) -> bool:
        return not self._term.is_cancelled and not self._guard._ending()

    # Returns the pause before the next call.
    async def _call(self, work: Work) -> float:
        pause, scope = self._options.restart_after, CancelScope()
        try:
            started = work(cast(Shard, self._guard))
            if not inspect.isawaitable(started):
                raise TypeError("shards needs an async function, or tenure.in_thread(function)")
            await started
        except (Exception, asyncio.CancelledError) as error:
            if not self._term.is_valid():
                raise
            while scope.is_ending():  # The program has cancelled this task, as a watchdog may.
                scope.task.uncancel()
            message = "the work of shard %r has failed with %r: starting it again in %g s"
            _log.error(message, self._guard.name, error, pause, exc_info=error)
            self._publish(failure_value(error))
            return pause
        self._publish("")
        if self._options.every is not None:
            return self._options.every
        if self._is_working():
            message = "the work of shard %r has returned: starting it again in %g s"
            _log.warning(message, self._guard.name, pause)
        return pause

    def _publish(self, value: str) -> None:
        async def send() -> None:
            try:
                await self._guard.set_value(value)
            except TenureError:
                if self._value == value:
                    self._value = "unknown"
                    timers.call_later(self._guard.ttl, repeat)

        def repeat() -> None:
            if self._value == "unknown":
                self._publish(value)

        if value != self._value and self._is_working():
            self._value = value
            self._guard._channel.spawn(send())
