"""Leader election on one lease. `elections/terms.py` has the rules of `lead`."""

import asyncio
import contextlib
import logging
import math
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from typing import Protocol

from .configuration.arguments import Duration, check_work, margin_seconds, seconds
from .configuration.namespace import DynamicNamespace
from .configuration.spelling import nfc
from .connections.channel import Channel
from .elections import changes
from .elections.terms import RESTART_SECONDS, Leadership, Term
from .elections.work import run_term
from .guard import Guard
from .leadership import Health
from .leases import blocks, stuck
from .observe import Leader
from .outcome import TenureError
from .results import Lease
from .runtime.cancel import CancelScope
from .runtime.fork import Process, process

#: Waits for the election's lease, with a value and a timeout.
Hold = Callable[[str | None, Duration | None], Awaitable[Guard]]

_log = logging.getLogger("tenure")


class Host(Protocol):
    """What an election needs from its session."""

    @property
    def _leaderships(self) -> set[Leadership]: ...

    @property
    def _channel(self) -> Channel: ...

    def _namespace(self, given: str | None) -> str: ...


@dataclass
class _Candidacy:
    """The state of an election in one process."""

    #: The latest term.
    guard: Guard | None = None
    is_campaigning: bool = False
    #: The latest call of `lead`, and a lock that the call holds.
    leadership: Leadership | None = None
    running: threading.Lock = field(default_factory=threading.Lock)

    def term(self) -> Term | None:
        """The term of the running call of `lead`, until its work has ended."""
        return self.leadership.term if self.leadership and self.running.locked() else None


class Election:
    """One candidate, or an observer. Created by `session.election`."""

    namespace = DynamicNamespace(lambda self: nfc(self._host._namespace(self._given_namespace)))

    def __init__(
        self,
        host: Host,
        namespace: str | None,
        name: str,
        value: str | None,
        hold: Hold,
        ttl: float = math.inf,
    ) -> None:
        self._ttl = ttl
        self._given_namespace, self.name = namespace, name
        self._host, self._value, self._hold = host, value, hold
        self._is_stopped = False
        self._candidacies: dict[Process, _Candidacy] = {}

    async def campaign(self, value: str | None = None, *, timeout: Duration | None = None) -> Guard:
        """Waits until this candidate leads, and publishes `value`, or else that of the election. A
        candidate that already leads keeps its guard. Prefer `lead`, which also cancels the work
        after a loss."""
        own = self._own
        if own.guard is not None and own.guard._grant.lost() is None:
            if value is not None:
                await own.guard.set_value(value)
            return own.guard
        if own.is_campaigning:
            raise self._in_progress("a campaign")
        own.is_campaigning = True
        value = self._value if value is None else value
        try:
            own.guard = await self._hold(value, timeout)
            own.guard._last_value = value or ""
        finally:
            own.is_campaigning = False
        return own.guard

    async def proclaim(self, value: str) -> None:
        """Publishes a new value without an election. Raises LeaseLost if the term is over."""
        if (guard := self._own.guard) is None:
            raise RuntimeError(
                f"this candidate has never led {self.name!r}: call this inside the work of `lead`"
            )
        await guard.set_value(value)

    async def resign(self) -> None:
        """Ends this candidate's term, as `guard.release` does. Without a term, it does nothing.

        During `lead`, a call from outside the work cancels the work, and waits until `lead` has
        stepped down. `lead` then campaigns again."""
        own = self._own
        if own.guard is None or own.guard._error():
            return
        term = own.term()
        if term is None or blocks.enclosing(term.guard._grant):
            await own.guard.release()
        else:
            # A release would admit the next leader while the work still runs.
            term.cancel()
            await term.has_ended.wait()

    async def leader(self) -> Leader | None:
        """The current leader, or None."""
        lease = await self._host._channel.ask("get", namespace=self.namespace, name=self.name)
        return changes.leader_of(Lease(lease))

    def observe(self) -> AsyncGenerator[Leader | None]:
        """Yields the current leader, and then each new leader or value; None means that there is
        none. It may skip intermediate states, and continues through outages of the cluster."""
        lease = {"namespace": self.namespace, "name": self.name}
        return changes.leaders(self._host._channel, lease)

    async def lead[Result](
        self,
        work: Callable[[Guard], Awaitable[Result]],
        *,
        stop_margin: Duration | None = None,
        restart_after: Duration | None = RESTART_SECONDS,
    ) -> Result | None:
        """Campaigns, and runs `work(guard)` in each term. After a loss or a revoke, it cancels the
        work, waits for its end, steps down, and campaigns again. If no extend succeeds, it cancels
        the work `stop_margin` before the loss: by default a fifth of the ttl. For blocking work,
        pass `tenure.in_thread(function)`.

        Returns None after `stop` or the session's close. If the work returns by itself, the call
        steps down, and returns its result. After an exception, it logs that, steps down, and
        campaigns again `restart_after` later. It outlasts every outage.

        A work that releases its lease or resigns is not cancelled, and so ends by itself. SIGTERM
        and the cancellation of this task act like `stop`, but their exception passes through. In a
        forked child that returns from the work, the call returns None."""
        check_work("lead", work)
        caller = CancelScope()
        with self._leading(stop_margin, restart_after) as leadership:
            while True:
                cancelled = asyncio.Event()
                if (term := await leadership.begin_term(cancelled.set)) is None:
                    return None
                try:
                    if not leadership.is_stopped and (
                        ended := await run_term(term, cancelled, work)
                    ):
                        return ended.result
                except (Exception, asyncio.CancelledError) as error:
                    # The work can also fail with the CancelledError of a task that it awaits.
                    if caller.is_ending() or not leadership.restarts_after(self.name, error):
                        raise
                finally:
                    await leadership.end_term()

    def stop(self) -> None:
        """Makes `lead` cancel its work, step down and return. A later `lead` returns at once. Does
        not wait. Any thread and any signal handler may call this."""
        self._is_stopped = True
        if (leadership := self._own.leadership) is not None:
            leadership.stop()

    def health(self) -> Health:
        """For a liveness probe. Thread-safe, and sends no request. A follower is healthy, also
        during an outage of the cluster, because a restart would not help."""
        own = self._own
        leadership, is_leading = own.leadership, own.guard is not None and not own.guard._error()
        connected = self._host._channel.links.is_connected
        if leadership is not None and leadership.failure is not None:
            return Health(False, is_leading, f"lead has failed: {leadership.failure!r}", connected)
        if own.guard and (problem := stuck.problem(own.guard._channel, own.guard._grant)):
            return Health(False, is_leading, problem, connected)
        return Health(True, is_leading, "leading" if is_leading else "not leading", connected)

    @property
    def _own(self) -> _Candidacy:
        return self._candidacies.setdefault(process(), _Candidacy())

    @contextlib.contextmanager
    def _leading(
        self, stop_margin: Duration | None, restart_after: Duration | None
    ) -> Iterator[Leadership]:
        margin = margin_seconds(stop_margin, self._ttl)
        pause = (
            RESTART_SECONDS if restart_after is None else seconds("restart_after", restart_after)
        )
        leaderships = self._host._leaderships
        own = self._own
        if not own.running.acquire(blocking=False):
            raise self._in_progress("a call of lead")
        leadership = own.leadership = Leadership(self._host._channel, self.campaign, margin, pause)
        try:
            leaderships.add(leadership)
            if self._is_stopped:
                leadership.stop()
            yield leadership
        except Exception as error:
            leadership.failure = error
            # A service may never await this task, and would then run without a leader unnoticed.
            message = "lead has failed with %r: this process no longer campaigns for %r"
            _log.error(message, error, self.name, exc_info=not isinstance(error, TenureError))
            raise
        finally:
            leaderships.discard(leadership)
            own.running.release()

    def _in_progress(self, call: str) -> RuntimeError:
        return RuntimeError(
            f"{call} for {self.name!r} is in progress: use one election for each candidate"
        )
