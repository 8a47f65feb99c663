"""The behaviour that guards of one lease and of several leases share: checks, notification of a
loss, cancellation of work, and the end of a `with` block."""

import asyncio
import contextlib
import functools
import inspect
import logging
import threading
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from types import TracebackType
from typing import Any, Self

from ..belief import Lost
from ..outcome import LeaseLost, Refused, TenureError
from ..results import Fields
from ..runtime import timers
from ..runtime.cancel import CancelScope
from ..runtime.repeat import Repeater
from . import blocks, threads
from .blocks import Block
from .grant import Grant, reported_loss

_log = logging.getLogger("tenure")


class Holding:
    """One or more grants. They count as held only while each of them is held."""

    def __init__(self, *grants: Grant) -> None:
        self._grants = grants
        self._channel = grants[0].channel
        self._blocks: list[Block] = []
        #: Whether `reuse` returned this guard while it had no block. The next must not release.
        self._is_borrowed = False
        #: Whether the outermost block has ended.
        self._is_finished = False
        #: Whether the session's close has cancelled a call of `run`.
        self._is_closing = False

    def is_held(self) -> bool:
        """Whether this process may act as the holder now. Thread-safe."""
        return self.remaining() > 0

    def remaining(self) -> float:
        """The seconds until the lease is lost unless an extend succeeds; zero if it is not held."""
        if threads.is_cancelled(self._grants[0]):
            return 0.0
        remaining = min(grant.remaining() for grant in self._grants)
        if not remaining:
            self._note_loss_seen()
        return remaining

    def ensure_held(self) -> None:
        """Raises LeaseLost unless the lease is held. Thread-safe. In a cancelled call of
        `in_thread`, it raises CancelledError."""
        if threads.is_cancelled(self._grants[0]):
            raise asyncio.CancelledError
        if error := self._error():
            raise error

    async def lost(self) -> Lost:
        """Waits until the lease is lost, and returns the reason. Works without a connection."""
        ended = asyncio.Event()
        with self._listening(ended.set):
            while (error := self._error()) is None:
                await ended.wait()
        self.settle()
        self._note_loss_seen()
        return error.lost

    async def wait_ending(self) -> Lost:
        """Waits until the lease is revoked or lost, and returns the reason. A revoked lease is still
        held for `remaining()` seconds, in which the program can finish and release it."""
        changed = asyncio.Event()
        with self._listening(changed.set, with_doom=True):
            while (ending := self._ending()) is None:
                await changed.wait()
        if self._error():
            self.settle()
            self._note_loss_seen()
        return ending

    async def run[Result](
        self, work: Awaitable[Result] | Callable[..., Awaitable[Result]], /, *args: Any
    ) -> Result:
        """Awaits `work`, or `work(*args)`, and returns its result. If the lease is lost, cancels
        the work, waits until it has ended, and raises LeaseLost. So does the session's close. Does
        not release the lease. For blocking work, pass `tenure.in_thread(function)`."""
        if error := self._error() or self._interruption():
            if isinstance(work, Coroutine):
                work.close()
            elif isinstance(work, asyncio.Future):
                work.cancel()
            raise error
        scope = CancelScope(self._repeat_cancellation)
        block = Block(self._grants, releases=False)

        def interrupt() -> None:
            # A second cancellation would cut the work's cleanup short.
            if not scope.is_ending():
                scope.cancel()

        def stop() -> None:
            # The work may release the lease itself, and then continues.
            if asyncio.current_task() is not scope.task or self._loss() is not None:
                scope.cancel()

        blocks.enter(block)
        try:
            with scope, self._listening(stop), self._working(interrupt, scope.task):
                result = await _awaitable(work, args)
        finally:
            block.is_open = False
        if error := (self._error() or self._interruption()) if scope.is_cancelled else self._loss():
            raise error
        return result

    def on_lost(self, callback: Callable[[Lost], object]) -> None:
        """Calls `callback` once if the lease is lost, but not if the program gives it up. It may be
        an async function. If it raises, the logger `tenure` reports the exception."""
        if not callable(callback):
            raise TypeError(f"on_lost needs a function of one argument, not {callback!r}")
        self._on_loss(lambda name, lost: self._channel.spawn(_call_back(callback, name, lost)))

    def settle(self) -> None:
        """If the lease is lost, lets the session claim it again. Idempotent."""
        for grant in self._grants:
            grant.settle()

    async def __aenter__(self) -> Self:
        block = self._open_block(self._new_block())
        block.task = asyncio.current_task()
        if block.task is not None:
            for grant in self._grants:
                grant.tasks.append(block.task)
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        block = self._close_block(self._current_block())
        error = self._failure(block, error)
        loss = await self._finish(block, error)
        if loss is not None and error is None and self._has_handled_loss(block):
            self._grants[0].warn(loss)
        elif loss is not None:
            loss.raise_or_note(error)

    def _has_handled_loss(self, _block: Block) -> bool:
        """Whether the end of this block only logs a loss, instead of raising it."""
        return False

    def _failure(self, _block: Block, error: BaseException | None) -> BaseException | None:
        """Called once for each block: its exception, or None if that counts as a normal end."""
        return error

    def _interruption(self) -> LeaseLost | None:
        """Why the work must end while its leases are held. Ask only in order to tell the work."""
        if not self._is_closing:
            return None
        grant = self._grants[0]
        return grant.error(Lost(grant.belief.token, "closed"))

    @contextlib.contextmanager
    def _working(self, cancel: Callable[[], None], task: object = None) -> Iterator[None]:
        """Surrounds the work of `run`. An interruption calls `cancel`."""
        grants = self._grants
        outer = (grant for grant in blocks.enclosing_grants() if grant.channel is self._channel)
        is_in_job_or_term = any(grant.awaits_work() for grant in outer)

        def on_close() -> None:
            # A close cancels a job or a term as a whole, and its cleanup may still use locks.
            if not is_in_job_or_term:
                self._is_closing = True
                cancel()

        for grant in grants:
            grant.runs[on_close] = task
        try:
            yield
        finally:
            for grant in grants:
                grant.end_run(on_close)

    def _repeat_cancellation(self, task: asyncio.Task[Any]) -> Repeater:
        return Repeater(task, self._subject(), self._error)

    def _subject(self) -> str:
        return f"the work under the lease {self._grants[0].key.name!r}"

    def _needs_ending(self) -> bool:
        """Whether a release has anything left to do. Thread-safe."""
        return any(grant.lost() is None or grant.awaits_work() for grant in self._grants)

    def _own_blocks(self) -> list[Block]:
        return [block for block in blocks.enclosing(self._grants[0]) if block in self._blocks]

    def _new_block(self) -> Block:
        is_inner = self._blocks and self._own_blocks()
        return Block(self._grants, releases=not (is_inner or self._is_borrowed))

    def _open_block(self, block: Block) -> Block:
        if self._is_finished:
            self.ensure_held()  # Unlike a lock, a guard does not take its lease again.
        self._is_borrowed = False
        self._blocks.append(block)
        blocks.enter(block)
        if block.releases:
            for grant in self._grants:
                grant.owner = None
        return block

    def _current_block(self) -> Block:
        own = self._blocks if len(self._blocks) == 1 else self._own_blocks()
        # A framework may enter a block in one task or thread, and leave it in another.
        return own[-1] if own else next(iter(self._blocks), Block(self._grants, releases=True))

    def _close_block(self, block: Block) -> Block:
        self._blocks = [other for other in self._blocks if other is not block]
        block.is_open = False
        if block.task is not None:
            for grant in block.grants:
                grant.tasks.remove(block.task)
        return block

    async def _finish(self, block: Block, _error: BaseException | None) -> TenureError | None:
        """Releases the grants, unless the block is an inner one. Returns the loss, if any."""
        if not block.releases:
            return self._error() if self._is_finished else self._loss()
        self._is_finished = True
        # A failed release does no harm: the grant ends at its ttl.
        for grant, failure in await self._give_up("release", {}):
            problem = failure.problem if isinstance(failure, Refused) else None
            if lost := reported_loss(grant.belief.token, problem):
                return grant.error(lost)
        return self._loss()

    async def _give_up(self, verb: str, fields: Fields) -> list[tuple[Grant, TenureError]]:
        """Ends all beliefs at once, and returns the failures. The calls survive a cancellation."""
        calls = {grant: call for grant in self._grants if (call := grant.give_up(verb, fields))}
        for call in calls.values():
            ended = call.get_loop().create_future()
            call.add_done_callback(functools.partial(timers.wake, ended))
            await ended
        return [(grant, error) for grant, call in calls.items() if (error := call.result())]

    async def _end(self, verb: str, fields: Fields) -> None:
        """Like `_give_up`, but raises the first failure."""
        for _, error in await self._give_up(verb, fields):
            raise error

    def _error(self) -> LeaseLost | None:
        """The end of any grant, whatever its cause."""
        return self._loss() or next(
            (grant.error(lost) for grant in self._grants if (lost := grant.lost())), None
        )

    def _ending(self) -> Lost | None:
        """The end of any grant, or else an end that is certain to come."""
        if error := self._error() or self._interruption():
            return error.lost
        return next((grant.belief.doom for grant in self._grants if grant.belief.doom), None)

    def _loss(self) -> LeaseLost | None:
        """The end of any grant that the program did not give up."""
        for grant in self._grants:
            if (lost := grant.lost()) and not grant.is_given_up:
                return grant.error(lost)
        return None

    def _on_loss(self, start: Callable[[str, Lost], object]) -> None:
        """Calls `start` once, with the name of the first lease that is lost. Thread-safe."""
        first = threading.Lock()

        def notify() -> None:
            if (error := self._loss()) and first.acquire(blocking=False):
                start(error.name, error.lost)

        for grant in self._grants:
            grant.listeners.append(notify)
        notify()

    def _note_loss_seen(self) -> None:
        for block in blocks.enclosing(self._grants[0]):
            block.saw_loss = True

    @contextlib.contextmanager
    def _listening(self, listener: Callable[[], None], with_doom: bool = False) -> Iterator[None]:
        lists = [grant.listeners for grant in self._grants]
        lists += [grant.doom_listeners for grant in self._grants if with_doom]
        for listeners in lists:
            listeners.append(listener)
        try:
            yield
        finally:
            for listeners in lists:
                listeners.remove(listener)


def _awaitable[Result](
    work: Awaitable[Result] | Callable[..., Awaitable[Result]], args: tuple[Any, ...]
) -> Awaitable[Result]:
    started = work(*args) if callable(work) else work
    if not inspect.isawaitable(started):
        raise TypeError(
            "run needs a coroutine or an async function: for blocking work, pass "
            "tenure.in_thread(function), or use tenure.sync"
        )
    return started


async def _call_back(callback: Callable[[Lost], object], name: str, lost: Lost) -> None:
    with logging_failure(name):
        if inspect.isawaitable(result := callback(lost)):
            await result


@contextlib.contextmanager
def logging_failure(name: str) -> Iterator[None]:
    """Logs the exception of an `on_lost` callback, which has no caller to raise it to."""
    try:
        yield
    except Exception:
        _log.exception("the on_lost callback of lease %r raised; its work may still run", name)
