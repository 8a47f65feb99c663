"""Guards: the program's handles for leases that the session holds and extends."""

import asyncio
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from unicodedata import normalize

from .belief import Lost
from .configuration.arguments import Duration, cooldown_ms
from .connections.call import DEADLINE_SECONDS
from .leases.blocks import Block
from .leases.grant import Grant, cooldown_fields
from .leases.guard_base import Holding
from .outcome import TenureError
from .runtime.clock import SECOND


class Guard(Holding):
    """A lease that this process holds until the `async with` block ends, `release` is called, or
    the lease is lost. After a loss, the end of the block raises LeaseLost. It only logs a warning
    if code in the block has already learned of the loss from `is_held`, `remaining` or `lost`."""

    def __init__(self, grant: Grant, slot: int | None = None) -> None:
        super().__init__(grant)
        key = grant.key
        #: Normalized to Unicode NFC. The name of a slot is `POOL/NUMBER`.
        self.namespace, self.name, self.holder = key.namespace, key.name, key.holder
        #: Identifies the grant. Show it to every resource that the lease protects, before the first
        #: read.
        self.token = grant.belief.token
        #: With the holder name, it identifies the owner of this grant to the cluster.
        self.instance = key.instance
        #: The number of the slot, if the lease came from a pool.
        self.slot = slot
        #: The key of the occurrence, if the guard came from `schedule` or `once_for`.
        self.occurrence: str | None = None
        #: The scheduled time in UTC, if the guard came from `schedule`.
        self.scheduled_at: datetime | None = None
        self._grant = grant
        self._value_lock = asyncio.Lock()
        #: What the campaign or `set_value` has last sent.
        self._last_value = ""
        #: Returns the guard of `tenure.sync` that wraps this one, while that exists.
        self._wrapper: Callable[[], object] = lambda: None

    @property
    def ttl(self) -> float:
        """How long the grant lasts after its last extend, in seconds."""
        return self._grant.ttl

    @property
    def safe_until(self) -> int:
        """When the lease is lost unless an extend succeeds, in ns on `session.clock`."""
        return self._grant.safe_until

    @property
    def ending(self) -> Lost | None:
        """Why the lease will be lost at `safe_until`, if that is known. It is not extended any
        more."""
        return self._grant.belief.doom

    def held_for(self) -> float:
        """The seconds since this guard got the lease, or zero if it is not held. Thread-safe."""
        if self._grant.lost() is not None:
            return 0.0
        return (self._channel.clock.now() - self._grant.began) / SECOND

    async def set_value(self, value: str) -> None:
        """Replaces the value that readers of the lease see. Raises LeaseLost if it is not held.
        After Unknown, the value can still arrive, even after a newer one."""
        if not isinstance(value, str):
            raise TypeError(f"value must be a string, not {type(value).__name__}")
        async with self._value_lock:
            self._ensure_believed()
            self._last_value = value
            try:
                await self._grant.extend(self._channel.after(DEADLINE_SECONDS), value)
            except TenureError:
                self._ensure_believed()
                raise

    async def release(self, *, cooldown: Duration = 0) -> None:
        """Ends the grant, and waits up to 5 s for the response. Belief ends at this call, whatever
        the response is. Without a response, the session continues to release the lease. Does
        nothing if the lease is lost.

        No client can claim the lease for `cooldown` seconds. With a cooldown, the call waits for
        the response for as long as the grant lasts. If the cluster refuses the cooldown, the call
        raises, and the session releases the lease without it."""
        await self._end("release", cooldown_fields(cooldown_ms("cooldown", cooldown)))

    async def done(self) -> None:
        """Ends a job as a success, for programs without an `async with` block. It waits through an
        outage, and raises if the job may run again, or LeaseLost if the lease is not held. On the
        guard of a plain lease, it releases the lease."""
        self._ensure_believed()
        await self._end("release", {})
        if loss := self._loss():
            raise loss

    async def transfer(self, to: str, *, force: bool = False) -> None:
        """Hands the grant to another holder, which waits in the queue, in one step. Belief ends at
        this call. If the transfer is refused, the session releases the lease, and `lost().why` is
        `given_up`. With `force`, the holder need not be waiting: its next claim gets the lease,
        within 2 s."""
        await self._end("transfer", {"to": to, "force": force})

    def __repr__(self) -> str:
        return f"<Guard {self.namespace}:{self.name} token {self.token}>"

    def _has_handled_loss(self, block: Block) -> bool:
        return block.saw_loss


class Shard(Guard):
    """For annotations: the guard of a shard's work."""

    slot: int


class ScheduledRun(Guard):
    """For annotations: the guard of a scheduled job."""

    occurrence: str
    scheduled_at: datetime


class Guards(Holding, Mapping[str, Guard]):
    """Several leases, as a mapping from name to guard. The loss of one lease counts as the loss of
    all, but the session keeps the others until the block ends or `release` is called."""

    def __init__(self, guards: list[Guard]) -> None:
        super().__init__(*(guard._grant for guard in guards))
        self._guards = {guard.name: guard for guard in guards}

    async def release(self) -> None:
        """Releases all leases, as `Guard.release` does."""
        await self._end("release", {})

    def __getitem__(self, name: str) -> Guard:
        return self._guards[normalize("NFC", name)]

    def __iter__(self) -> Iterator[str]:
        return iter(self._guards)

    def __len__(self) -> int:
        return len(self._guards)

    def __repr__(self) -> str:
        return f"<Guards {list(self.values())}>"
