"""A blocking election. `tenure.Election` documents the calls in full."""

import asyncio
import contextlib
import functools
import math
import sys
from collections.abc import Awaitable, Callable, Iterator

from .. import election, guard
from ..configuration.arguments import Duration, check_parameters
from ..configuration.namespace import DynamicNamespace
from ..connections.call import DEADLINE_SECONDS
from ..elections.terms import RESTART_SECONDS, Leadership, log_cancelled
from ..leadership import Health
from ..observe import Leader
from ..outcome import Unavailable
from ..runtime import signals
from . import shutdown
from .deadline import wait_limit
from .guard import Guard, check_function, check_result
from .runner import Runner, reject_event_loop


class Election:
    """One candidate, or an observer. Created by `session.election`. Thread-safe."""

    namespace = DynamicNamespace(lambda self: self._inner.namespace)

    def __init__(
        self,
        runner: Callable[[], Runner],
        inner: election.Election,
        wrap: Callable[[guard.Guard], Guard],
    ) -> None:
        self._runner, self._inner, self._wrap = runner, inner, wrap
        self.name = inner.name

    def campaign(self, value: str | None = None, *, timeout: Duration | None = None) -> Guard:
        """Waits until this candidate leads, and publishes `value`, or else that of the election.
        Prefer `lead`, which also cancels the work after a loss."""
        earlier = self._inner._own.guard

        def discard(won: guard.Guard) -> None:
            if won is not earlier:
                won._grant.give_up("release", {})

        campaign = functools.partial(self._inner.campaign, value, timeout=timeout)
        limit = wait_limit(timeout)
        won = self._runner().call(campaign, discard=discard, connects=False, limit=limit)
        return self._wrap(won)

    def proclaim(self, value: str) -> None:
        """Publishes a new value without an election. Raises LeaseLost if the term is over."""
        proclaim = functools.partial(self._inner.proclaim, value)
        self._runner().call(proclaim, connects=False, limit=DEADLINE_SECONDS)

    def resign(self) -> None:
        """Ends this candidate's term, if it has one. During `lead`, a call from outside the work
        first cancels the work, and waits for its end."""
        if (held := self._inner._own.guard) is not None:
            self._wrap(held)._give_up(self._inner.resign, math.inf)

    def leader(self) -> Leader | None:
        """The current leader, or None."""
        return self._read(self._inner.leader, DEADLINE_SECONDS)

    def observe(self) -> Iterator[Leader | None]:
        """Yields the current leader, and then each new leader or value."""
        leaders = self._inner.observe()
        while True:
            yield self._read(leaders.__anext__, math.inf)

    def lead[Result](
        self,
        work: Callable[[Guard], Result],
        *,
        stop_margin: Duration | None = None,
        restart_after: Duration | None = RESTART_SECONDS,
    ) -> Result | None:
        """Campaigns, and calls `work(guard)` in this thread in each term. The work must ask its guard
        whether to stop, as under `guard.run`. If it outlives its lease, the process ends.

        Returns None after `stop` or the session's close, or the result of a work that returns by
        itself. After an exception, it logs that, and campaigns again `restart_after` later."""
        reject_event_loop()
        check_function("lead", work)
        check_parameters("lead", work)
        runner = self._runner()
        with (
            self._inner._leading(stop_margin, restart_after) as leadership,
            runner.leading(leadership),
        ):
            while not leadership.is_stopped:
                try:
                    if done := self._serve_term(runner, leadership, work):
                        return done[0]
                finally:
                    with contextlib.suppress(Unavailable):  # The session is closed.
                        runner.call(leadership.end_term, is_release=True)
        return None

    def stop(self) -> None:
        """Makes `lead` cancel its work, step down and return. A later `lead` returns at once. Does
        not wait. Any thread and any signal handler may call this."""
        self._inner.stop()

    def health(self) -> Health:
        """For a liveness probe. Sends no request, and does not block."""
        return self._inner.health()

    def _read[Result](self, work: Callable[[], Awaitable[Result]], limit: float) -> Result:
        return self._runner().call(work, connects=False, is_read=True, limit=limit)

    # Returns the work's result in a list, which is empty after a cancellation.
    def _serve_term[Result](
        self, runner: Runner, leadership: Leadership, work: Callable[[Guard], Result]
    ) -> list[Result]:
        term, outer_error = None, sys.exception()
        # Unavailable: the session is closed, or this process is a forked child of the work.
        with contextlib.suppress(Unavailable):
            term = runner.call(lambda: leadership.begin_term(lambda: None), connects=False)
        if term is None or leadership.is_stopped or shutdown.is_stopping():
            leadership.stop()
            return []
        held, results = self._wrap(term.guard), list[Result]()
        try:
            results = held._perform(lambda: check_result(work(held)))
        except (Exception, asyncio.CancelledError) as error:
            if not term.is_valid():
                log_cancelled(held.name, error)
            elif not leadership.restarts_after(held.name, error):
                raise
            if replaced := signals.exit_in(error, outer_error):
                raise replaced from None
        return results if term.is_valid() else []
