"""A key is a session's state for one lease and one instance. This module also does its cleanup.

    idle ──reserve──▶ claiming ──granted, confirmed──▶ held
     ▲                   │ any other outcome            │ released, transferred, lost
     └──────cleanup──────┴──────────────────────────────┘

A claim normally uses the session's instance. If that key is busy, the claim gets a new instance,
so the cluster treats it as another client. Two guards therefore never share a grant.

The cleanup releases a grant that may still exist. If a claim got no response, the cleanup also
checks whether the claim won, and releases that grant.
"""

import asyncio
from dataclasses import dataclass, field

from .arguments import random_instance
from .channel import Channel
from .names import composed
from .outcome import Refused, TenureError, Unavailable
from .results import Fields

#: The pause between attempts to release a lease that may still be held, in seconds.
CLEANUP_PAUSE = 2.0


@dataclass(eq=False)
class Key:
    """Its names are normalized (`names.py`)."""

    namespace: str
    name: str
    instance: int
    holder: str = ""
    #: The session claims or holds the lease with this instance.
    busy: bool = False
    #: Until when an unanswered attempt can still win the lease, in holder time.
    loose: int = 0
    #: Until when the session held a grant, so that no attempt could win another.
    stood_until: int = 0
    #: Set while the cleanup has no token to release.
    released: asyncio.Event = field(default_factory=asyncio.Event)
    cleanup: asyncio.Task[None] | None = None

    def body(self, token: int) -> Fields:
        """The fields that identify a grant in an extend, release or transfer."""
        lease = {"namespace": self.namespace, "name": self.name}
        return lease | {"token": str(token), "instance": str(self.instance)}


class Keys:
    """The keys of a session."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        #: Keys with the session's instance that are busy or in cleanup, by namespace and name.
        self._shared: dict[tuple[str, str], Key] = {}
        #: The running cleanups.
        self.cleanups: dict[asyncio.Task[None], Key] = {}

    async def reserve(self, namespace: str, name: str, holder: str, ends: int | None) -> Key:
        """A key for a new claim, which must end with `leave`."""
        fresh = Key(namespace, name, self._channel.instance, holder)
        key = self._shared.setdefault((namespace, name), fresh)
        # The cleanup finds stray grants by holder name, so a claim with another name needs another
        # key.
        if key.busy or (key.loose and key.holder != holder):
            return Key(namespace, name, random_instance(), holder, busy=True)
        key.busy = True
        try:
            await self._stop_cleanup(key, ends)
        except BaseException:
            key.busy = False
            raise
        key.holder, key.stood_until = holder, 0
        return key

    def leave(self, key: Key, release: Fields | None) -> None:
        """Starts the cleanup. `release` is the call for a grant that may still exist."""
        if self._channel.links.closed:
            return
        key.busy = False
        if key.loose <= key.stood_until:
            key.loose = 0
        key.released.clear()
        key.cleanup = asyncio.create_task(self._clean_up(key, release))
        self.cleanups[key.cleanup] = key
        key.cleanup.add_done_callback(self.cleanups.pop)

    # An earlier grant of this instance must be gone before the instance claims the lease again.
    async def _stop_cleanup(self, key: Key, ends: int | None) -> None:
        if key.cleanup is None:
            return
        try:
            async with asyncio.timeout(None if ends is None else self._channel.until(ends)):
                while not key.released.is_set():
                    await key.released.wait()
        except TimeoutError:
            raise Unavailable(
                "an earlier grant was released, and the release is not answered yet; try again"
            ) from None
        key.cleanup.cancel()

    async def _clean_up(self, key: Key, release: Fields | None) -> None:
        while True:
            if release is not None:
                key.released.clear()
                await self._insist("release", release)
            key.released.set()
            if not key.loose:
                break
            await self._channel.sleep_until(key.loose)
            lease = await self._insist("get", {"namespace": key.namespace, "name": key.name})
            key.loose = 0
            # The grant may belong to another instance of the same holder. The cluster then refuses
            # the release, which names our instance.
            held = composed((lease or {}).get("held", {}))
            release = key.body(held["token"]) if held.get("holder") == key.holder else None
        if not key.busy and self._shared.get((key.namespace, key.name)) is key:
            del self._shared[key.namespace, key.name]

    async def _insist(self, verb: str, body: Fields) -> Fields | None:
        loose = 0
        while not self._channel.links.closed:
            call = self._channel.call(verb, body)
            try:
                return (await call.run())[0]
            except Refused as no:
                if no.code == "not_yours":
                    # After a forced transfer, our next claim gets the grant with the same token.
                    # Wait until no release in flight can end that grant.
                    await self._channel.sleep_until(loose)
                return None
            except TenureError:
                loose = max(loose, call.loose)
                await asyncio.sleep(CLEANUP_PAUSE)
        return None
