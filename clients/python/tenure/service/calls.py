"""One call of a leader's or a job's function, which may be async."""

import asyncio
import contextlib
import inspect
import sys
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from ..configuration.arguments import check_parameters
from ..scheduling.exits import JobFailure
from ..sync import Cancelled, Guard, shutdown
from .coroutines import AsyncCall, Loop
from .hosts import django_database

Work = Callable[[Any], object]


def check_work(decorator: str, work: object) -> None:
    """Rejects a function that could never do its work. Its first call may be hours away."""
    if not callable(work):
        raise TypeError(f"{decorator} decorates a function, not a {type(work).__name__}")
    if inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
        raise TypeError(f"{decorator} would not run a generator's body: remove its yield")
    check_parameters(decorator, work)


def call(work: Work, guard: Guard, loop: Loop) -> None:
    """Returns when the work has ended. Its own `sys.exit(0)` counts as a return."""
    _recycle_connections()
    failure = None
    try:
        started = work(guard)
        if inspect.isawaitable(started):
            AsyncCall(loop.get(), _with_recycled_connections(started), guard).run()
    except Exception, asyncio.CancelledError, Cancelled:
        raise
    except BaseException as error:
        # No signal handler runs in this thread, so only a shutdown raises an exit from outside.
        if shutdown.is_stopping() or guard._inner._channel.is_inherited():
            raise
        if not isinstance(error, SystemExit) or error.code not in (None, 0):
            failure = JobFailure(repr(error))
            failure.__cause__ = error
    finally:
        _recycle_connections()
    # `sys.exit(1)` or `gevent.Timeout` would end the task, also as the context of this error.
    if failure is not None:
        raise failure


@contextlib.contextmanager
def closing_connections() -> Iterator[None]:
    """Surrounds a term or a run. The thread may then be idle for days."""
    try:
        yield
    finally:
        if database := django_database():
            database.connections.close_all()


# Django closes broken connections only around requests, so leaders and jobs must do it here.
def _recycle_connections() -> None:
    if database := django_database():
        database.close_old_connections()


# Django's async calls have their connections in a thread of asgiref.
async def _with_recycled_connections(work: Awaitable[object]) -> None:
    if django_database() and (asgiref := sys.modules.get("asgiref.sync")):
        await asgiref.sync_to_async(_recycle_connections)()
    await work
