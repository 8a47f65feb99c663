"""What all parts of a session share: its connections, its clock and its background tasks."""

import asyncio
import contextlib
import itertools
from collections.abc import Callable, Coroutine, Iterator
from typing import Any

from ..configuration.holder import generated
from ..configuration.spelling import composed
from ..outcome import TenureError
from ..results import Fields
from ..runtime import timers
from ..runtime.cancel import CancelScope
from ..runtime.clock import SECOND, Clock
from ..runtime.fork import process
from .call import DEADLINE_SECONDS, Call
from .failover import Links

#: Stands for an omitted `ends`, because None means that a call has no deadline.
_DEFAULT_DEADLINE = -1


class Channel:
    """Prepares calls. It belongs to one process, and to the event loop that uses it first."""

    def __init__(self, links: Links, clock: Clock) -> None:
        self.links, self.clock = links, clock
        #: Background tasks that the session waits for before it closes.
        self.tasks: set[asyncio.Task[Any]] = set()
        #: Whether the session has begun to release its leases, and takes no more.
        self.is_closing = False
        #: When `lead` began its latest release, in holder time. None once that has a response.
        self.stepping_down_since: int | None = None
        self._generated_holder = generated()
        self._seqs = itertools.count(1)
        #: Starts the tasks that extend the grants.
        self.timer = timers.SharedTimer()
        #: The long sleeps, each with the holder time of its last step. One timer checks them all.
        self._sleepers: dict[asyncio.Future[None], int] = {}
        self._checking_loop: asyncio.AbstractEventLoop | None = None
        #: Called on the loop when work may become stuck.
        self.supervise: Callable[[], None] = lambda: None
        #: The loop that has used the channel last.
        self.loop: asyncio.AbstractEventLoop | None = None

    def is_inherited(self) -> bool:
        """Whether this process inherited the session by a fork."""
        return self.links.process != process()

    def check_usable(self) -> None:
        """Raises if the session is closed, or belongs to another process or event loop."""
        loop = asyncio.get_running_loop()
        self.links.check_open()
        if self.loop is not loop and self.links.has_connected:
            raise RuntimeError(
                "this session belongs to another event loop: open one session in each loop, "
                "or share a session of tenure.sync between threads"
            )
        self.loop = loop

    def call(
        self, verb: str, body: Fields, *, ends: int | None = _DEFAULT_DEADLINE, **timing: Any
    ) -> Call:
        """Prepares a call. `ends` is its deadline in ns of holder time, or None for no deadline.
        The default is 5 s from now. `Call` describes the `timing` arguments."""
        self.check_usable()
        body = composed({field: value for field, value in body.items() if value is not None})
        ends = self.after(DEADLINE_SECONDS) if ends == _DEFAULT_DEADLINE else ends
        return Call(self.links, self.clock, verb, body, ends=ends, **timing)

    async def ask(self, verb: str, **body: Any) -> Fields:
        """Sends a call with the default deadline, and returns its response."""
        return (await self.call(verb, body).run())[0]

    async def connected(self, ends: int | None) -> None:
        """Waits for a connection. Raises Unavailable at `ends`."""
        await self.call("hello", {}, ends=ends).link()

    async def default_holder(self, ends: int | None) -> str:
        """The credential's holder name, which needs a connection, or else a generated one."""
        if not self.links.has_connected:
            await self.connected(ends)
        return self.holder

    @property
    def holder(self) -> str:
        """The default holder of a session that has connected."""
        return self.links.holder or self._generated_holder

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        """Ends a waiting call with an error once every endpoint rejects the session."""
        if rejection := self.links.rejection():
            raise rejection
        errors: list[TenureError] = []

        def fail(error: TenureError) -> None:
            errors.append(error)
            scope.cancel()

        with CancelScope() as scope:
            self.links.rejection_listeners.add(fail)
            try:
                yield
                return
            finally:
                self.links.rejection_listeners.remove(fail)
        raise errors[0]

    def spawn[Result](self, work: Coroutine[Any, Any, Result]) -> asyncio.Task[Result]:
        """Starts one of the background `tasks`."""
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    def next_seq(self) -> int:
        """The sequence number for a new claim. Thread-safe."""
        return next(self._seqs)

    def after(self, seconds: float) -> int:
        """The holder time that is `seconds` from now."""
        return self.clock.now() + int(seconds * SECOND)

    def until(self, instant: int) -> float:
        """The seconds until a holder time, or zero if it has passed."""
        return max(0, instant - self.clock.now()) / SECOND

    async def sleep_until(self, instant: int) -> None:
        """Sleeps in short steps, because the loop's clock can be slower, or stop in a suspend."""
        while left := self.until(instant):
            if left <= timers.STEP_SECONDS:
                await timers.sleep(left)
                continue
            loop = asyncio.get_running_loop()
            sleeper = loop.create_future()
            self._sleepers[sleeper] = instant - int(timers.STEP_SECONDS * SECOND)
            if self._checking_loop is not loop:
                self._checking_loop = loop
                timers.call_later(timers.STEP_SECONDS, self._wake_sleepers)
            try:
                await sleeper
            finally:
                del self._sleepers[sleeper]

    def _wake_sleepers(self) -> None:
        now = self.clock.now()
        for sleeper, last_step in self._sleepers.items():
            if last_step <= now:
                timers.wake(sleeper)
        if self._sleepers:
            timers.call_later(timers.STEP_SECONDS, self._wake_sleepers)
        else:
            self._checking_loop = None
