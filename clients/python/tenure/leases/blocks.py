"""Tracks which code runs under which grants, to detect nested holds.

A block is a `with` block of a guard, or a call of `guard.run`. The enclosing blocks are in a
context variable, so a task that starts inside a block is inside it too. Such a task must not queue
for the block's lease: if the block awaits the task, both would wait forever.
"""

import asyncio
import threading
from contextvars import ContextVar
from dataclasses import dataclass

from .grant import Grant


@dataclass(eq=False)
class Block:
    """One block."""

    grants: tuple[Grant, ...]
    #: Whether the block releases its grants at its end. An inner block does not.
    releases: bool
    #: Whether code in the block learned of a loss from `is_held`, `remaining` or `lost`.
    saw_loss: bool = False
    is_open: bool = True
    #: The task that has entered the block with `async with`.
    task: asyncio.Task[object] | None = None


_enclosing: ContextVar[tuple[Block, ...]] = ContextVar("tenure_blocks", default=())
#: In a task that serves a call of `tenure.sync`, the thread that waits for it.
calling_thread: ContextVar[threading.Thread | None] = ContextVar("tenure_thread", default=None)


def caller() -> object:
    """The program's task or thread that made the current call."""
    return calling_thread.get() or asyncio.current_task()


def enter(block: Block) -> None:
    """Marks the current context as inside `block`, until the block closes."""
    _enclosing.set((*[outer for outer in _enclosing.get() if outer.is_open], block))


def enclosing(grant: Grant) -> list[Block]:
    """The open blocks of `grant` around the current code, outermost first."""
    return [block for block in _enclosing.get() if block.is_open and grant in block.grants]


def enclosing_grants() -> list[Grant]:
    """The grants of all open blocks around the current code, outermost first."""
    blocks = (block for block in _enclosing.get() if block.is_open)
    return list(dict.fromkeys(grant for block in blocks for grant in block.grants))
