"""Slows down the reconnects of a session that every member sends away.

A full member admits only a few short sessions, so that holders can extend, and soon ends each with
`going`. A session that returned at once would take the turn of a holder.
"""

import math
import random

from ..runtime import native, timers
from .urgency import Urgency

#: A link is short if its member sends `going` within this many seconds.
SHORT_SECONDS = 3.0
#: Short links count as consecutive if they are at most this many seconds apart.
STREAK_SECONDS = 30.0
#: The first and the longest rest, in seconds. A waiter keeps its place through the first two.
FIRST_SECONDS, SECONDS_MAX = 2.0, 10.0
#: The longest rest while a call needs a prompt answer, in seconds.
PROMPT_SECONDS_MAX = 1.0
#: How soon a new call shortens a rest, in seconds.
POLL_SECONDS = 0.1


class Rest:
    """The pause before the next dial. All instants are on `native.monotonic()`."""

    def __init__(self, urgency: Urgency) -> None:
        self._urgency = urgency
        #: The number of consecutive short links, and the time of the latest.
        self._streak = 0
        self._short_at = -math.inf
        self._until = -math.inf

    def note_going(self, age: float, endpoints: int) -> bool:
        """A member has sent away a link of this age. Returns whether it causes a repeated rest."""
        if age >= SHORT_SECONDS:
            return False
        now = native.monotonic()
        self._streak = self._streak + 1 if now - self._short_at < STREAK_SECONDS else 1
        self._short_at = now
        # Another endpoint may have room, so each gets one try without a rest.
        if self._streak <= endpoints:
            return False
        most = min(FIRST_SECONDS * 2.0 ** min(self._streak - endpoints - 1, 10), SECONDS_MAX)
        self._until = now + most * random.uniform(0.5, 1.0)
        return most > FIRST_SECONDS

    async def wait(self) -> None:
        """Returns when the rest is over."""
        while (left := self._ends_at() - native.monotonic()) > 0:
            await timers.sleep(min(left, POLL_SECONDS))

    def _ends_at(self) -> float:
        if self._urgency.grant_calls:
            return -math.inf
        if self._urgency.prompt_calls:
            return min(self._until, self._short_at + PROMPT_SECONDS_MAX)
        return self._until
