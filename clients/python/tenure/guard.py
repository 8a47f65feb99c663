"""A guard holds a lease, extends it automatically, and reports its loss.

hold or claim ──▶ Guard ─┬─ release, or end of the block ────▶ released
                         ├─ the cluster reports the end ─────▶ the reported reason
                         ├─ revoked, and safe_until passes ──▶ revoked
                         └─ no extend succeeds in time ──────▶ unheard
"""

import asyncio
import contextlib
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self

from .belief import Belief, Lost
from .clock import SECOND
from .outcome import GONE, REFUSED, Refused, TenureError, Unavailable, Unknown

if TYPE_CHECKING:
    from .key import Key
    from .session import Session


class Guard:
    """A lease that this process holds until the `async with` block ends, `release` is called, or
    the lease is lost."""

    def __init__(self, session: "Session", key: "Key", belief: Belief) -> None:
        #: Normalized to Unicode NFC.
        self.namespace, self.name, self.holder = key.namespace, key.name, key.holder
        #: Identifies the grant. Show it to every resource that the lease protects, before the first
        #: read.
        self.token = belief.token
        self._session, self._key, self._belief = session, key, belief
        self._over = asyncio.Event()
        self._left = False
        self._keeper = asyncio.create_task(self._keep())

    def is_held(self) -> bool:
        """Whether this process may act as the holder now. Thread-safe."""
        return not self._session.is_inherited() and self._belief.is_held(self._session.clock.now())

    def remaining(self) -> float:
        """The seconds until `safe_until`, or zero if the lease is not held."""
        return (
            0.0
            if self._session.is_inherited()
            else self._belief.remaining(self._session.clock.now()) / SECOND
        )

    @property
    def ttl(self) -> float:
        """How long the grant lasts after its last extend, in seconds."""
        return self._belief.ttl_ms / 1_000

    @property
    def safe_until(self) -> int:
        """When the lease is lost unless an extend succeeds, in ns on `session.clock`."""
        return 0 if self._session.is_inherited() else self._belief.safe_until or 0

    @property
    def ending(self) -> Lost | None:
        """Why the lease will be lost at `safe_until`, if that is known. It is not extended any
        more."""
        return self._belief.doom

    async def lost(self) -> Lost:
        """Waits until the lease is lost, and returns the reason. Works without a connection."""
        while (lost := self._lost()) is None:
            with contextlib.suppress(TimeoutError):
                # The loop's clock can be slower than ours, or stop during suspend: check again.
                async with asyncio.timeout(min(self.remaining(), 1.0)):
                    await self._over.wait()
        self.settle()
        return lost

    async def release(self) -> None:
        """Ends the grant, and waits up to 5 s for the answer. Belief ends at this call, whatever
        the answer is. Without an answer, the session continues to release the lease. Does nothing
        if the lease is lost."""
        await self._let_go("released", "release", {})

    async def transfer(self, to: str, *, force: bool = False) -> None:
        """Hands the grant to another holder, which waits in the queue, in one step. Belief ends at
        this call. If the transfer is refused, the session releases the lease, and `lost().why` is
        `given_up`. With `force`, the holder need not be waiting: its next claim gets the lease,
        within 2 s."""
        await self._let_go("transferred", "transfer", {"to": to, "force": force})

    def settle(self) -> None:
        """If the lease is lost, lets the session claim it again. Idempotent."""
        lost = self._lost()
        if lost is not None and not self._left:
            self._end(lost)
            # Unless the cluster reported its end, the grant may still exist: release it.
            self._leave(None if lost.end or lost.why == "lost" else self.token)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        # If the release fails, the grant ends at its ttl.
        with contextlib.suppress(TenureError):
            await self.release()

    def __repr__(self) -> str:
        return f"<Guard {self.namespace}:{self.name} token {self.token}>"

    # Why the lease is over, or None. A child process never held it, and must not wait for the
    # clock's lock: the thread that held it in the parent does not exist here.
    def _lost(self) -> Lost | None:
        if self._session.is_inherited():
            return Lost(self.token, "forked")
        return self._belief.lost(self._session.clock.now())

    async def _let_go(self, why: str, verb: str, body: dict[str, Any]) -> None:
        if self._lost() is not None:
            return
        self._end(Lost(self.token, why))
        self._left = True
        self._keeper.cancel()
        standing: int | None = self.token
        try:
            call = self._session.call(verb, {**self._body(), **body}, ttl=self.ttl)
            await call.run()
            standing = None
        except Refused as no:
            if verb == "release" or no.code in GONE:
                standing = None
            if verb == "transfer":
                self._belief.gave_up(no.code, no.end)
            raise
        finally:
            self._leave(standing)

    # Extends the lease until it is lost.
    async def _keep(self) -> None:
        belief, clock = self._belief, self._session.clock
        while self._lost() is None:
            now = clock.now()
            if belief.doom is None and belief.extend_at <= now:
                await self._extend()
                continue
            due = (
                self.safe_until
                if belief.doom is not None
                else min(belief.extend_at, self.safe_until)
            )
            await asyncio.sleep(min((due - now) / SECOND, 1.0))
        self.settle()

    async def _extend(self) -> None:
        # An extend after `safe_until` would restore a grant that its holder already saw as lost.
        body = {**self._body(), "ttl_ms": self._belief.ttl_ms}
        call = self._session.call("extend", body, ttl=self.ttl, ends=self.safe_until)
        try:
            grant, sent_at = await call.run()
        except Refused as no:
            await self._refused(no.problem)
        except Unknown as doubt:
            # A refused retry says as much about the grant as a refused first attempt.
            if doubt.last is not None and doubt.last["code"] in REFUSED:
                await self._refused(doubt.last)
        except Unavailable:
            await asyncio.sleep(min(0.1, self.ttl / 8))
        else:
            self._belief.extended(sent_at, self._session.clock.now(), grant)

    async def _refused(self, problem: dict[str, Any]) -> None:
        end = problem.get("end")
        if problem["code"] in GONE:
            lost = (
                Lost(self.token, end["why"], end.get("reason"), end)
                if end
                else Lost(self.token, "lost")
            )
            self._end(lost)
            return
        # This says nothing about the lease, and may be caused by one member's wrong clock.
        if problem["code"] == "unauthenticated":
            await asyncio.sleep(min(0.1, self.ttl / 8))
            return
        # The grant still exists, for example if it was revoked and ends at its deadline. Belief
        # continues until `safe_until`, and then has this reason.
        revoked = problem["code"] == "ending"
        self._belief.doom = (
            Lost(self.token, "revoked")
            if revoked
            else Lost(self.token, "refused", problem["message"])
        )
        with contextlib.suppress(TenureError, KeyError):
            body = {"namespace": self.namespace, "name": self.name}
            lease, _ = await self._session.call("get", body, ends=self.safe_until).run()
            held, last = lease.get("held", {}), lease.get("last_end", {})
            reason = held.get("ending") if held.get("token") == self.token else None
            reason = (
                last.get("reason") if reason is None and last.get("token") == self.token else reason
            )
            if revoked and reason is not None:
                self._belief.doom = Lost(self.token, "revoked", reason)

    def _end(self, lost: Lost) -> None:
        self._key.stood_until = min(self.safe_until, self._session.clock.now())
        self._belief.end(lost)
        self._over.set()

    def _leave(self, token: int | None) -> None:
        self._left = True
        self._session.leave(self._key, token)

    def _body(self) -> dict[str, Any]:
        token, instance = str(self.token), str(self._session.instance)
        return {
            "namespace": self.namespace,
            "name": self.name,
            "token": token,
            "instance": instance,
        }
