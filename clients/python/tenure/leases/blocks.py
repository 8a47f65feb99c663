"""Tracks which code runs under which grants, to detect nested holds and to stop work.

A block is a `with` block of a guard, or one call of a work. The enclosing blocks are in a context
variable, so a task that starts inside a block is inside it too. Such a task must not queue for the
block's lease: if the block awaits the task, both would wait forever.
"""

import asyncio
import sys
import threading
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass

from .grant import Grant


@dataclass(eq=False, slots=True)
class Block:
    """One block."""

    grants: tuple[Grant, ...]
    #: Whether the block releases its grants at its end. An inner block does not.
    releases: bool
    #: Whether code in the block has learned of a loss or a stop.
    saw_loss: bool = False
    is_open: bool = True
    #: The task that has entered the block with `async with`.
    task: asyncio.Task[object] | None = None
    #: Only in the call of a blocking work: raises Cancelled if that must stop.
    check: Callable[[], None] | None = None
    #: Until when that work counts as waiting for Tenure itself, on `native.monotonic()`.
    waits_until: float = 0.0
    #: Called at the block's end.
    cleanups: tuple[Callable[[], object], ...] = ()


#: The open blocks of all sessions.
open_blocks: set[Block] = set()
_enclosing: ContextVar[tuple[Block, ...]] = ContextVar("tenure_blocks", default=())
#: In a task that serves a call of `tenure.sync`, the thread that waits for it.
calling_thread: ContextVar[threading.Thread | None] = ContextVar("tenure_thread", default=None)
#: In a free-threaded Python, each new thread inherits the context of its creator. A pool's thread
#: that starts inside a block later serves unrelated callers, so only `_owner` is inside there.
_IS_INHERITED = bool(getattr(sys.flags, "thread_inherit_context", False))
_owner: ContextVar[threading.Thread | None] = ContextVar("tenure_owner", default=None)


def caller() -> object:
    """The program's task or thread that made the current call."""
    return calling_thread.get() or asyncio.current_task()


def enter(block: Block) -> None:
    """Marks the current context as inside `block`, until `leave`."""
    _enclosing.set((*around(), block))
    adopt()
    open_blocks.add(block)
    for grant in block.grants:
        grant.blocks.add(block)


def leave(block: Block) -> None:
    """Ends a block. Idempotent."""
    block.is_open = False
    open_blocks.discard(block)
    for grant in block.grants:
        grant.blocks.discard(block)
    clean_up(block)


def clean_up(block: Block) -> None:
    """Calls and forgets the block's cleanups."""
    cleanups, block.cleanups = block.cleanups, ()
    for cleanup in cleanups:
        cleanup()


def adopt() -> None:
    """The current thread does a part of the work whose context it has got."""
    if _IS_INHERITED:
        _owner.set(_thread())


def around() -> list[Block]:
    """The open blocks around the current code, outermost first."""
    if _IS_INHERITED and _owner.get() is not _thread():
        return []
    return [block for block in _enclosing.get() if block.is_open]


def enclosing(grant: Grant) -> list[Block]:
    """Those of them that have this grant."""
    return [block for block in around() if grant in block.grants]


def enclosing_grants() -> list[Grant]:
    """The grants of all of them."""
    return list(dict.fromkeys(grant for block in around() for grant in block.grants))


def _thread() -> threading.Thread:
    return calling_thread.get() or threading.current_thread()
