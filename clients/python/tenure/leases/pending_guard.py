"""The result of a call that takes leases: a coroutine that `async with` also accepts."""

import functools
import inspect
from collections.abc import Callable, Coroutine, Generator
from types import TracebackType
from typing import Any

from .guard_base import Holding


class Taking[Taken: Holding](Coroutine[Any, Any, Taken]):
    """`async with session.hold(…)` means `async with await session.hold(…)`."""

    def __init__(self, call: Coroutine[Any, Any, Taken]) -> None:
        self._call = call

    def __await__(self) -> Generator[Any, None, Taken]:
        return self._call.__await__()

    def send(self, value: Any, /) -> Any:
        return self._call.send(value)

    def throw(self, *error: Any) -> Any:
        return self._call.throw(*error)

    def close(self) -> None:
        self._call.close()

    # Task reprs and debuggers read `cr_frame` and the like.
    def __getattr__(self, name: str) -> object:
        if not name.startswith(("cr_", "__name__", "__qualname__")):
            raise AttributeError(f"this call has no {name!r}: await it first, or use `async with`")
        return getattr(self._call, name)

    async def __aenter__(self) -> Taken:
        self._taken = await self._call
        return await self._taken.__aenter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self._taken.__aexit__(kind, error, trace)


def taking[**Arguments, Taken: Holding](
    method: Callable[Arguments, Coroutine[Any, Any, Taken]],
) -> Callable[Arguments, Taking[Taken]]:
    """Lets `async with` enter the guard that an async method returns."""

    @functools.wraps(method)
    def call(*args: Arguments.args, **kwargs: Arguments.kwargs) -> Taking[Taken]:
        return Taking(method(*args, **kwargs))

    # `unittest.mock` and frameworks must still see an async method.
    inspect.markcoroutinefunction(call)
    return call
