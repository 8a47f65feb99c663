"""Records what a session would lose by a slow reconnect: a grant, or a waiter's place."""

import contextlib
from collections.abc import Callable, Iterator

from ..runtime import native

#: How long the cluster keeps the place of a waiter whose acquire was cut, in seconds.
PLACE_SECONDS = 5.0


class Urgency:
    """`at_stake` returns the shortest ttl of the grants that may exist, in seconds."""

    def __init__(self, at_stake: Callable[[], float | None]) -> None:
        self.at_stake = at_stake
        #: The number of running calls that extend, confirm or end a grant.
        self.grant_calls = 0
        #: The number of running calls that a member answers at once: all but waits and watches.
        self.prompt_calls = 0
        #: The argument of each open `urging` block.
        self._urgent_ttls: list[float] = []
        #: Until when the cluster keeps the place of an absent waiter, on `native.monotonic()`.
        self._place_until = 0.0

    def hurry(self) -> None:
        """A waiter has lost its member, and must return soon to keep its place."""
        self._place_until = native.monotonic() + PLACE_SECONDS

    @contextlib.contextmanager
    def urging(self, ttl: float) -> Iterator[None]:
        """Shortens the pauses between reconnects, as a held grant with this ttl does. The timeout of
        a connection stays, because the block can outlast the ttl by any time."""
        self._urgent_ttls.append(ttl)
        try:
            yield
        finally:
            self._urgent_ttls.remove(ttl)

    def shortest_ttl(self) -> float | None:
        """The ttl that limits the pauses between reconnects, in seconds."""
        ttls = (self.at_stake(), *self._urgent_ttls)
        return min((ttl for ttl in ttls if ttl is not None), default=None)

    def is_place_kept(self) -> bool:
        """Whether an absent waiter can still return to its place."""
        return native.monotonic() < self._place_until

    def is_pressing(self) -> bool:
        """Whether a call cannot afford to wait for the timeout of a silent dial."""
        return self.grant_calls > 0 or self.is_place_kept()
