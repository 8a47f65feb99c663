"""The steps that all calls that take leases share: the request, the holder name and the timeout."""

from collections.abc import Awaitable, Callable
from typing import TypeVar

from .arguments import Duration, seconds
from .claimer import WAIT_SLACK
from .clock import SECOND
from .lifecycle import Lifecycle
from .request import Request

Result = TypeVar("Result")

TTL_SECONDS = 15.0


class Takes(Lifecycle):
    """A base class of `Session`."""

    async def _take_now(
        self,
        holder: str | None,
        within: Duration,
        take: Callable[[str, int], Awaitable[Result]],
    ) -> Result:
        """Calls `take` with the holder name and the deadline."""
        await self._state.turns.pace()
        ends = self._channel.after(seconds("within", within))
        with self._taking():
            return await take(await self._holder(holder, ends), ends)

    async def _take_waiting(
        self,
        holder: str | None,
        timeout: Duration | None,
        take: Callable[[str, int | None], Awaitable[Result]],
    ) -> Result:
        """Calls `take` with the holder name and the end of the wait."""
        await self._state.turns.pace()
        timeout_at = self._timeout_at(timeout)
        with self._taking(), self._channel.waiting():
            return await take(await self._holder(holder, with_slack(timeout_at)), timeout_at)

    def _timeout_at(self, timeout: Duration | None) -> int | None:
        return None if timeout is None else self._channel.after(seconds("timeout", timeout))

    async def _holder(self, given: str | None, ends: int | None) -> str:
        name = self._configured_holder.name() if given is None else given
        return await self._channel.default_holder(ends) if name is None else name

    def _request(
        self, namespace: str | None, name: str, ttl: Duration, value: str | None, owned: bool = True
    ) -> Request:
        return Request.of(self._namespace(namespace), name, ttl, value, owned)


def with_slack(timeout_at: int | None) -> int | None:
    """The deadline for the response to a wait that ends at `timeout_at`."""
    return None if timeout_at is None else timeout_at + int(WAIT_SLACK * SECOND)
