"""Runs an asyncio session on a background thread, and lets other threads wait for its calls.

The thread starts at the first call. A session that is created before a fork, and first used after
it, therefore works independently in each child.
"""

import asyncio
import contextlib
import queue
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from .. import blocks
from ..belief import Lost
from ..blocks import Block
from ..call import DEADLINE_SECONDS
from ..fork import Process, process
from ..links import CLOSED, inherited
from ..outcome import Unavailable
from ..session import Session
from . import shutdown

Result = TypeVar("Result")

#: A waiting thread wakes up this often, because only then can it receive an interruption.
WAKE_SECONDS = 0.1
#: How long `close` waits for other threads to leave their blocks.
BLOCKS_SECONDS = 3.0


def reject_event_loop() -> None:
    """Raises RuntimeError if the calling thread runs an event loop."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError(
        "this call of tenure.sync would block the running event loop: "
        "use `async with tenure.connect(...)` here, or move the code to asyncio.to_thread"
    )


class Runner:
    """The background thread of one session."""

    def __init__(self, session: Session) -> None:
        self.session = session
        #: The open blocks of the session's guards, and the threads that entered them.
        self.blocks: dict[Block, threading.Thread] = {}
        #: The process that started the thread.
        self._process: Process | None = None
        self._started: tuple[asyncio.AbstractEventLoop, threading.Thread] | None = None
        self._start_lock = threading.RLock()
        self._opening: asyncio.Task[None] | None = None
        self._stop = asyncio.Event()
        self._is_closed = False
        shutdown.register(self)

    def is_inherited(self) -> bool:
        """Whether the thread runs in a parent of this process."""
        return self._process not in (None, process())

    def call(
        self,
        work: Callable[[], Awaitable[Result]],
        *,
        discard: Callable[[Result], None] | None = None,
        is_release: bool = False,
    ) -> Result:
        """Runs `work` on the loop, in a copy of the caller's context, and waits for its result.

        If the caller is interrupted, the work is cancelled, or `discard` receives its result on the
        loop. A release is never cancelled, and also runs during a shutdown."""
        reject_event_loop()
        thread, caller = self._start(), threading.current_thread()
        # Unlike a Future, this queue has no lock that an interrupted thread could leave locked.
        finished: queue.SimpleQueue[asyncio.Task[Result]] = queue.SimpleQueue()
        task: asyncio.Task[Result] | None = None

        def begin() -> None:
            nonlocal task
            task = asyncio.create_task(self._serve(work, caller))
            task.add_done_callback(finished.put)

        def drop_result(ended: asyncio.Task[Result]) -> None:
            if not ended.cancelled() and ended.exception() is None and discard is not None:
                discard(ended.result())

        def abandon() -> None:
            if task is not None:
                task.add_done_callback(drop_result)
                if not is_release:
                    task.cancel()

        try:
            self.soon(begin)
            ended = None
            while ended is None and (thread.is_alive() or not finished.empty()):
                with contextlib.suppress(queue.Empty):
                    ended = finished.get(timeout=WAKE_SECONDS)
                if not is_release:
                    shutdown.exit_if_stopping()
            if ended is None or ended.cancelled():
                raise Unavailable(CLOSED)
            return ended.result()
        except BaseException:
            self.soon(abandon)
            raise

    def soon(self, callback: Callable[[], object]) -> None:
        """Schedules a callback on the loop, if it runs in this process."""
        if self._started is not None and not self.is_inherited():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._started[0].call_soon_threadsafe(callback)

    def busy_threads(self) -> set[threading.Thread]:
        """The live threads that are in a block."""
        return set(self.blocks.copy().values()) & set(threading.enumerate())

    def close(self) -> None:
        """Closes the session, and ends the thread."""
        if self.is_inherited():
            return
        closer, deadline = threading.current_thread(), time.monotonic() + BLOCKS_SECONDS
        while self.busy_threads() - {closer} and time.monotonic() < deadline:
            time.sleep(WAKE_SECONDS)
        with self._start_lock:
            self._is_closed = True
        if self._started is not None:
            self.soon(lambda: self._begin_stop(closer))
            self._started[1].join(2 * DEADLINE_SECONDS)
        shutdown.unregister(self)

    def _begin_stop(self, closer: threading.Thread) -> None:
        # A release would admit the next holder while a thread still works. Let its lease expire.
        working = self.busy_threads() - {closer}
        for block, thread in self.blocks.copy().items():
            for grant in block.grants:
                if thread in working and grant.lost() is None:
                    grant.end(Lost(grant.belief.token, "closed"))
        self._stop.set()

    def _start(self) -> threading.Thread:
        # Check before locking: in a child, a thread of the parent may own the lock.
        if self._process is not None and self.is_inherited():
            raise inherited(self._process)
        self._process = process()
        with self._start_lock:
            if self._is_closed:
                raise Unavailable(CLOSED)
            if self._started is None:
                loop = asyncio.SelectorEventLoop()
                loop.set_exception_handler(self._report)
                thread = threading.Thread(target=self._run, args=[loop], name="tenure", daemon=True)
                self._started = (loop, thread)
                thread.start()
                shutdown.register(self)  # A fork clears the registrations.
            return self._started[1]

    def _run(self, loop: asyncio.AbstractEventLoop) -> None:
        with contextlib.closing(loop):
            loop.run_until_complete(self._live())

    async def _live(self) -> None:
        await self._stop.wait()
        await self.session.close()
        rest = asyncio.all_tasks() - {asyncio.current_task()}
        for task in rest:
            task.cancel()
        await asyncio.gather(*rest, return_exceptions=True)

    async def _serve(
        self, work: Callable[[], Awaitable[Result]], caller: threading.Thread
    ) -> Result:
        if not self.session._links.has_connected:
            # Concurrent first calls share one attempt. After a failure, the next call tries again.
            if self._opening is None or self._opening.done():
                self._opening = asyncio.create_task(self.session._open())
            await asyncio.shield(self._opening)
        blocks.calling_thread.set(caller)
        return await work()

    def _report(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        # A child would report its parent's tasks as pending when it exits.
        if not self.is_inherited():
            loop.default_exception_handler(context)
