"""Makes the threads of `asyncio.to_thread` a part of their caller's work."""

import asyncio
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from ..leases import blocks

_loops: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()


class _Executor(ThreadPoolExecutor):
    def submit[Result](
        self, call: Callable[..., Result], /, *args: Any, **options: Any
    ) -> Future[Result]:
        future = super().submit(call, *args, **options)
        for grant in blocks.enclosing_grants():
            grant.threads.add(future)
            future.add_done_callback(grant.threads.discard)
        return future


def install() -> None:
    """Sets the default executor of the running loop, once."""
    if (loop := asyncio.get_running_loop()) not in _loops:
        _loops.add(loop)
        loop.set_default_executor(_Executor(thread_name_prefix="asyncio"))
