"""A pytest plugin that runs the cases of a module concurrently, in one process.

It is for cases that mostly wait: a worker of pytest-xdist for each would cost more than they do.
The first case with `@overlap()` starts all such cases of its module that are selected. Coroutines
share one event loop, and other functions get a thread each. Each item then waits for its own result.

These cases can take parameters, and fixtures of the module or the session. Their output is mixed,
so they attach their logs to the exception, with `reporting`.
"""

import asyncio
import contextlib
import inspect
import os
import sys
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

THREADS_MAX = 64
LOOP_NICENESS = -10


def overlap[Function: Callable[..., Any]](
    cases_max: int = sys.maxsize,
) -> Callable[[Function], Function]:
    """Marks a test function. At most `cases_max` of its cases run at a time."""
    mark = pytest.mark.overlap(slots=asyncio.Semaphore(cases_max))
    return lambda function: pytest.mark.usefixtures("overlapping")(mark(function))


@contextlib.contextmanager
def reporting(lines: Callable[[], Iterable[str]]) -> Iterator[None]:
    """Adds these lines to the report of a failure."""
    try:
        yield
    except Exception as error:
        error.add_note("\n".join(lines()))
        raise


def _call(test: Callable[..., object], arguments: dict[str, Any]) -> object:
    try:
        return test(**arguments)
    except TimeoutError as error:
        # asyncio would replace it by a copy without its traceback and its notes.
        raise AssertionError(error) from error


class Loop:
    """An event loop in its own thread, so that it also runs while pytest reports a result."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._loop = stack.enter_context(asyncio.Runner()).get_loop()
        self._loop.set_default_executor(ThreadPoolExecutor(THREADS_MAX))
        thread = threading.Thread(target=self._run_forever)
        thread.start()
        stack.callback(thread.join)
        stack.callback(self._loop.call_soon_threadsafe, self._loop.stop)

    def _run_forever(self) -> None:
        # This thread relays bytes and keeps time for all cases. With the priority of one of their
        # processes, it stalls for seconds on a busy machine. Its children get the usual priority.
        with contextlib.suppress(OSError):  # It needs root.
            os.sched_setscheduler(0, os.SCHED_OTHER | os.SCHED_RESET_ON_FORK, os.sched_param(0))
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), LOOP_NICENESS)
        self._loop.run_forever()

    def run[Result](self, work: Coroutine[Any, Any, Result]) -> Result:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result()


@pytest.fixture(scope="module")
def loop() -> Iterator[Loop]:
    with contextlib.ExitStack() as stack:
        yield Loop(stack)


@pytest.fixture(scope="module")
def overlapping(
    request: pytest.FixtureRequest, loop: Loop
) -> Iterator[dict[pytest.Function, asyncio.Task[None]]]:
    arguments = {}
    for item in request.session.items:
        if not isinstance(item, pytest.Function) or item.module is not request.module:
            continue
        if item.get_closest_marker("overlap") and not item.get_closest_marker("skip"):
            given = item.callspec.params if hasattr(item, "callspec") else {}
            arguments[item] = {
                name: given[name] if name in given else request.getfixturevalue(name)
                for name in inspect.signature(item.obj).parameters
            }

    async def run(item: pytest.Function) -> None:
        async with next(item.iter_markers("overlap")).kwargs["slots"]:
            if inspect.iscoroutinefunction(item.obj):
                await item.obj(**arguments[item])
            else:
                result = await asyncio.to_thread(_call, item.obj, arguments[item])
                assert result is None, "a test must not return a value or be a generator"

    async def start() -> dict[pytest.Function, asyncio.Task[None]]:
        return {item: asyncio.create_task(run(item)) for item in arguments}

    async def cancel() -> None:
        for task in tasks.values():
            task.cancel()
        await asyncio.gather(*tasks.values(), return_exceptions=True)

    tasks = loop.run(start())
    yield tasks
    loop.run(cancel())


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    if not pyfuncitem.get_closest_marker("overlap"):
        return None
    fixtures: dict[str, Any] = pyfuncitem.funcargs
    task = fixtures["overlapping"][pyfuncitem]
    fixtures["loop"].run(asyncio.wait([task]))
    task.result()
    return True
