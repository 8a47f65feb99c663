"""Young holds: grants that a caller's thread has taken, and that the loop does not extend yet."""

import asyncio
from collections.abc import Callable
from contextvars import Context, copy_context
from typing import Any

from ..belief import Belief, Lost
from ..connections.call import SentAttempt
from ..guard import Guard
from ..leases.claimer import Claimer
from ..leases.grant import Grant
from ..leases.key import Key
from ..outcome import TenureError
from ..results import Fields

#: By namespace and name. The extends and their warnings run in the caller's context.
YoungHolds = dict[tuple[str, str], tuple["YoungGrant", Guard, Context]]


class YoungGrant(Grant):
    """Either the loop adopts it, or a caller's thread releases it."""

    def __init__(self, claimer: Claimer, holds: YoungHolds, key: Key, belief: Belief) -> None:
        self._claimer, self._holds = claimer, holds
        self._lease = (key.namespace, key.name)
        self._decision: dict[str, object] = {}
        #: Set if the loop must finish a caller's release. Returns the caller's attempt.
        self.unfinished: Callable[[], SentAttempt | None] | None = None
        super().__init__(claimer.channel, claimer.keys, key, belief, starts=False)

    def publish(self, guard: Guard) -> bool:
        """Shows the hold to the loop. False if a revoked grant of the lease is still young."""
        return self._holds.setdefault(self._lease, (self, guard, copy_context()))[0] is self

    def is_won_by(self, party: object) -> bool:
        """The mutex between adoption and release: the first party never unlocks it. No party
        waits, so an interrupted thread cannot block the loop, and can ask again."""
        return self._decision.setdefault("winner", party) is party

    def adopt(self) -> None:
        """On the loop: makes this an ordinary grant, unless a caller is releasing it."""
        hold = self._holds.get(self._lease)
        if hold is None or hold[0] is not self or not self.is_won_by(self._claimer):
            return
        _, guard, context = hold
        self._keys.enter(self.key)
        self._claimer.register(guard)
        self._withdraw()
        context.run(self._start)

    def end_belief(self) -> None:
        """The first step of a release by the winning caller. Idempotent."""
        self._mark_released()
        self._withdraw()

    def end(self, lost: Lost) -> None:
        self.adopt()
        super().end(lost)

    def give_up(
        self, verb: str, fields: Fields, after: asyncio.Task[Any] | None = None
    ) -> asyncio.Task[TenureError | None] | None:
        unfinished, self.unfinished = self.unfinished, None
        if unfinished is None:
            if not self.is_won_by(self._claimer):
                self._mark_released()  # Another caller is releasing it, so nothing is sent.
            return super().give_up(verb, fields, after)
        self.end(Lost(self.belief.token, "released"))
        self._keys.enter(self.key)
        return self.channel.spawn(self._send_end("release", {}, None, unfinished()))

    def _mark_released(self) -> None:
        self.is_given_up = self._has_ended = True
        self.belief.end(Lost(self.belief.token, "released"))

    def _withdraw(self) -> None:
        if (hold := self._holds.get(self._lease)) and hold[0] is self:
            self._holds.pop(self._lease, None)
