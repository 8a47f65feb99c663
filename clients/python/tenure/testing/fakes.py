"""Guards for unit tests. They are the real classes over a grant that has no server and no expiry,
so `run`, `with` blocks and the notices behave as in production."""

import functools
from datetime import datetime
from typing import cast

from .. import session, sync
from ..belief import Belief, Lost
from ..connections.call import NEVER
from ..connections.channel import Channel
from ..guard import Guards, ScheduledRun, Shard
from ..leases.grant import Grant
from ..leases.key import Key, Keys
from ..results import Fields
from ..runtime.fork import Process, process
from ..sync.runner import Runner


class _Grant(Grant):
    """Sends nothing."""

    def __init__(self, channel: Channel, key: Key, token: int) -> None:
        ms = round(session.TTL_SECONDS * 1_000)
        grant = {"token": token, "ttl_ms": ms, "hold_ms": ms, "extend_after_ms": 0}
        belief = Belief(0, 0, grant | {"confirmed": True})
        belief.safe_until = NEVER
        super().__init__(channel, Keys(channel), key, belief)
        self.value: str | None = None

    def remaining(self) -> float:
        return 0.0 if self.lost() else self.ttl

    def settle(self) -> None:
        if lost := self.lost():
            self.end(lost)

    def end(self, lost: Lost) -> None:
        if not self._has_ended:
            self._has_ended = True
            self.belief.end(lost)
            for listener in list(self.listeners):
                listener()

    def give_up(self, verb: str, _fields: Fields, after: object = None) -> None:
        del after
        if self.lost() is None:
            self.is_given_up = True
            self.end(Lost(self.belief.token, "released" if verb == "release" else "transferred"))

    async def extend(
        self, ends: int, value: str | None = None, *, is_keep_alive: bool = False
    ) -> None:
        del ends, is_keep_alive
        self.value = value

    def _start(self) -> None:
        pass


class FakeGuard(Shard, ScheduledRun):
    """A `tenure.Guard` that is held until it is released, or the test calls `lose`. With `slot` it
    stands for a shard, and with `scheduled_at` for a scheduled run."""

    _grant: _Grant

    def __init__(
        self,
        name: str = "lease",
        token: int = 1,
        *,
        holder: str = "test",
        namespace: str = "default",
        slot: int | None = None,
        occurrence: str | None = None,
        scheduled_at: datetime | None = None,
    ) -> None:
        key = Key(namespace, name, 1, holder)
        super().__init__(_Grant(_unconnected()._channel, key, token), slot)
        self.scheduled_at = cast(datetime, scheduled_at)
        self.occurrence = cast(
            str, occurrence or (scheduled_at and f"{scheduled_at:%Y-%m-%dT%H:%M}")
        )

    @property
    def value(self) -> str | None:
        """The argument of the last `set_value`."""
        return self._grant.value

    def lose(self, why: str = "revoked") -> None:
        """Ends the lease now. `Lost` lists the reasons."""
        self._grant.end(Lost(self.token, why))

    def revoke(self, reason: str | None = None) -> None:
        """Gives notice of a revoke. The lease is still held."""
        self._grant.doom(Lost(self.token, "revoked", reason))


class FakeGuards(Guards):
    """A `tenure.Guards` of these fakes."""

    def __init__(self, *guards: FakeGuard) -> None:
        super().__init__(list(guards))


class FakeSyncGuard(sync.Shard, sync.ScheduledRun):
    """The same as `FakeGuard`, for `tenure.sync`."""

    _inner: FakeGuard

    def __init__(
        self,
        name: str = "lease",
        token: int = 1,
        *,
        holder: str = "test",
        namespace: str = "default",
        slot: int | None = None,
        occurrence: str | None = None,
        scheduled_at: datetime | None = None,
    ) -> None:
        inner = FakeGuard(
            name,
            token,
            holder=holder,
            namespace=namespace,
            slot=slot,
            occurrence=occurrence,
            scheduled_at=scheduled_at,
        )
        super().__init__(_runner(process()), inner)

    @property
    def value(self) -> str | None:
        """The argument of the last `set_value`."""
        return self._inner.value

    def lose(self, why: str = "revoked") -> None:
        """Ends the lease now. `Lost` lists the reasons."""

        async def lose() -> None:
            self._inner.lose(why)

        self._runner.call(lose)

    def revoke(self, reason: str | None = None) -> None:
        """Gives notice of a revoke. The lease is still held."""

        async def revoke() -> None:
            self._inner.revoke(reason)

        self._runner.call(revoke)


class FakeSyncGuards(sync.Guards):
    """A `tenure.sync.Guards` of these fakes."""

    def __init__(self, *guards: FakeSyncGuard) -> None:
        inner = FakeGuards(*(guard._inner for guard in guards))
        super().__init__(_runner(process()), inner, list(guards))


def _unconnected() -> session.Session:
    unconnected = session.Session([], namespace="default")
    unconnected._connects_first = False
    return unconnected


# All blocking fakes of a process share one thread.
@functools.cache
def _runner(_owner: Process) -> Runner:
    return Runner(_unconnected(), exit_if_stuck=False)
