"""The threads of leaders, jobs and shards. Each makes one call of `lead`, `schedule` or `shards`."""

import contextlib
import logging
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ..elections.shards import FAILURE_PREFIX, Options, type_of
from ..elections.terms import CLOSE_SECONDS, RESTART_SECONDS_MIN
from ..outcome import TenureError
from ..runtime import native
from ..sync import Cancelled, Guard, Session, green, shards, shutdown
from .calls import Work, call, closing_connections
from .coroutines import Loop
from .hosts import Recycling
from .spans import span

_log = logging.getLogger("tenure")

#: A leader's call with `every` is reported after this many seconds, or after `every` if that is longer.
SLOW_CALL_SECONDS = 60.0


@dataclass(frozen=True)
class Context:
    """What the tasks of a started replica share."""

    session: Session
    loop: Loop
    #: None outside gunicorn.
    recycling: Recycling | None


class Task:
    """A leader, a job or a worker of shards in one process. Any thread may call its methods."""

    def __init__(self, name: str, work: Work, context: Context, finish_within: float) -> None:
        self.name = name
        #: How long the work may continue at a shutdown before it is cancelled, in seconds.
        self.finish_within = finish_within
        self.is_running = False
        #: The error that has ended the task for good.
        self.failure: BaseException | None = None
        #: The guards under which its work runs now. Only shards have several.
        self.guards: set[Guard] = set()
        self._work, self._context = work, context
        self._channel = context.session._inner._channel
        self._is_stopping = False

    def start(self) -> None:
        """Starts the thread."""
        self.is_running = True
        green.start_daemon(f"tenure {self.name}", self._run)

    def stop(self, waited: float) -> None:
        """Called again and again during a shutdown, which began `waited` seconds ago."""
        del waited
        self._is_stopping = True

    def problem(self) -> str | None:
        """Why the program needs a restart, if it does."""
        if self.failure is not None:
            return f"{self.name!r} has ended: {self.failure}"
        for guard in self.guards.copy():
            grant = guard._inner._grant
            if not grant.is_given_up and (overrun := grant.overrun()) >= guard.ttl:
                return f"the work of {guard.name!r} still runs {overrun:.1f} s after its lease was lost"
        return None

    def _serve(self) -> None:
        raise NotImplementedError

    def _work_under(self, guard: Guard) -> None:
        raise NotImplementedError

    def _begin_work(self, guard: Guard) -> None:
        try:
            self.guards.add(guard)
            with closing_connections():
                self._work_under(guard)
        finally:
            self.guards.discard(guard)

    def _run(self) -> None:
        try:
            self._serve()
            if not self._is_stopping:
                raise RuntimeError("the program has closed service.session: call service.stop")
        except BaseException as error:
            # Under gevent, this thread is a greenlet, which also continues in a forked child.
            if not shutdown.is_stopping() and not self._channel.is_inherited():
                self.failure = error
                _log.error("%r no longer runs in this process: %r", self.name, error)
        finally:
            self.is_running = False


class Leader(Task):
    """`Service.leader` describes the arguments. Durations are in seconds."""

    def __init__(
        self,
        name: str,
        work: Work,
        context: Context,
        *,
        every: float | None,
        ttl: float,
        value: str | None,
        stop_margin: float,
        restart_after: float,
    ) -> None:
        # Without `every`, the call would never end by itself.
        super().__init__(name, work, context, 0 if every is None else CLOSE_SECONDS)
        self._every, self._stop_margin, self._restart_after = every, stop_margin, restart_after
        self._election = context.session.election(name, ttl=ttl, value=value)
        self._value = value
        #: The values that `_publish` may replace. Any other is the program's own.
        self._published = {""}
        #: When the running call began, on `native.monotonic()`.
        self._call_began: float | None = None

    def stop(self, waited: float) -> None:
        super().stop(waited)
        if self._call_began is None or waited >= self.finish_within:
            self._election.stop()

    def _serve(self) -> None:
        while True:
            self._election.lead(
                self._begin_work, stop_margin=self._stop_margin, restart_after=self._restart_after
            )
            is_closed = self._channel.is_closing or self._channel.is_inherited()
            if self._is_stopping or is_closed or shutdown.is_stopping():
                return
            time.sleep(RESTART_SECONDS_MIN)  # The work has released or transferred its lease.

    def _work_under(self, guard: Guard) -> None:
        has_ended = threading.Event()
        if self._every is not None:
            name, limit = f"tenure {self.name} calls", max(self._every, SLOW_CALL_SECONDS)
            green.start_daemon(name, lambda: self._report_slow_calls(guard, limit, has_ended))
        try:
            self._call_repeatedly(guard)
        except Exception as error:
            has_ended.set()
            if not self._is_stopping and guard.ending is None:
                # The error must reach the log, also if the lease is lost meanwhile.
                with contextlib.suppress(TenureError, Cancelled):
                    self._publish(guard, FAILURE_PREFIX + type_of(error))
            raise
        finally:
            has_ended.set()

    def _publish(self, guard: Guard, value: str) -> None:
        """Sets a value for the dashboard, unless the program uses the value itself."""
        if not self._value and guard._inner._last_value in self._published:
            self._published.add(value)
            guard.set_value(value)

    def _call_repeatedly(self, guard: Guard) -> None:
        self._call_once(guard)
        while not self._is_stopping and guard.is_held() and guard.ending is None:
            if self._every is None:
                raise RuntimeError(
                    f"the leader {self.name!r} has returned: let it run until it is cancelled, "
                    "or pass every=SECONDS to have it called again"
                )
            if guard.wait_ending(self._every) is None:
                self._call_once(guard)

    def _call_once(self, guard: Guard) -> None:
        try:
            # In this order, `stop` either sees the call, or prevents it.
            self._call_began = native.monotonic()
            if not self._is_stopping:
                call(self._work, guard, self._context.loop)
        finally:
            self._call_began = None

    # The lease is extended while a call hangs, so the leader would look healthy.
    def _report_slow_calls(self, guard: Guard, limit: float, has_ended: threading.Event) -> None:
        problem = f"one call has run for over {limit:g} s"
        was_slow = False
        # None after a failed call, which may still have set the value.
        shown: str | None = ""
        # A cancellation can prevent the event.
        while not has_ended.wait(SLOW_CALL_SECONDS / 10) and guard.is_held():
            began = self._call_began
            is_slow = began is not None and native.monotonic() - began > limit
            if is_slow and not was_slow:
                _log.warning("leader %r: %s; give its blocking calls a timeout", self.name, problem)
            value = FAILURE_PREFIX + problem if is_slow else ""
            if value != shown:
                try:
                    self._publish(guard, value)
                    shown = value
                except TenureError:
                    shown = None
            was_slow = is_slow


class Job(Task):
    """`options` are those of `Session.schedule`. The replica stops all its jobs at once."""

    def __init__(self, name: str, work: Work, context: Context, **options: Any) -> None:
        super().__init__(name, work, context, options["finish_within"])
        self._options = options

    def _serve(self) -> None:
        self._context.session.schedule(self.name, self._begin_work, **self._options)

    def _work_under(self, guard: Guard) -> None:
        recycling = self._context.recycling
        with (
            recycling.postponed() if recycling else contextlib.nullcontext(),
            span("tenure.job", self.name) as run,
        ):
            if run is not None:
                run.set_attribute("tenure.occurrence", guard.occurrence)
            call(self._work, guard, self._context.loop)


class Shards(Task):
    """A worker of a pool. Each call of the work has a thread of its own."""

    def __init__(
        self, name: str, work: Work, context: Context, *, ttl: float, options: Options
    ) -> None:
        super().__init__(name, work, context, 0 if options.every is None else CLOSE_SECONDS)
        session = context.session
        request = session._inner._request(None, name, ttl, None)
        self._shards = shards.Shards(
            session._runner,
            session._wrap_guard,
            request,
            None,
            options,
            self._begin_work,
            self.finish_within,
        )

    def stop(self, waited: float) -> None:
        super().stop(waited)
        self._shards.stop()

    def _serve(self) -> None:
        self._shards.run()

    def _work_under(self, guard: Guard) -> None:
        call(self._work, guard, self._context.loop)


#: Creates a task for one start of the service.
NewTask = Callable[[Context], Task]
