"""A key is a session's state for one lease and one instance. This module also does its cleanup.

    idle ──reserve──▶ claiming ──granted, confirmed──▶ held
     ▲                   │ any other outcome            │ released, transferred, lost
     └──────cleanup──────┴──────────────────────────────┘

Each call has its own instance, so that two copies of a process never share a grant. There are two
exceptions. A call keeps the instance of an unanswered claim of the lease, whose grant would
otherwise block it. And once the program has read the session's instance, calls use that one. If a
key is busy, the claim always gets a new instance. Two guards therefore never share a grant.

The cleanup releases a grant that may still exist. If a claim got no response, the cleanup also
checks whether the claim won, and releases that grant.

A late reply can report a grant after its call has ended. Only the cleanup releases that grant, and
the cleanup never runs while the key is busy: a claim in flight may return the same grant.
"""

import asyncio
import functools
import logging
from collections.abc import Sequence
from dataclasses import dataclass, field

from ..configuration.arguments import random_instance
from ..configuration.mistakes import warn_once
from ..connections.call import Abandoned, Call
from ..connections.channel import Channel
from ..outcome import GONE, Refused, TenureError, Unavailable, Verdict, judge
from ..results import Fields
from ..runtime import timers
from .request import Request

#: The pause between attempts to release a lease that may still be held, in seconds.
CLEANUP_PAUSE = 2.0

_log = logging.getLogger("tenure")


@dataclass(eq=False)
class Key:
    """Its names are normalized (`spelling.py`)."""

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
    #: The token of the latest guard. Its own end releases it, and lower tokens have ended.
    token: int = 0
    #: The highest token that a late reply has reported, until the cleanup releases it.
    late_token: int = 0
    #: The lease of that token. In a pool, each attempt can win another slot.
    late_name: str = ""
    #: Whether a late reply has reported a grant since the latest claim or acquire.
    has_late_grant: bool = False
    #: Whether an abandoned attempt has ended with an unknown outcome.
    has_lost_reply: bool = False
    #: The number of abandoned attempts that can still get a reply.
    abandoned: int = 0
    #: Set while the cleanup has no token to release.
    released: asyncio.Event = field(default_factory=asyncio.Event)
    cleanup: asyncio.Task[None] | None = None
    #: The fields of the latest claim or acquire.
    asked: Fields = field(default_factory=dict)

    def is_in_doubt(self) -> bool:
        """Whether an attempt may have won a grant that the program does not know of."""
        return bool(self.loose or self.abandoned or self.late_token)

    def body(self, token: int) -> Fields:
        """The fields that identify a grant in an extend, release or transfer."""
        lease = {"namespace": self.namespace, "name": self.name}
        return lease | {"token": str(token), "instance": str(self.instance)}


class Keys:
    """The keys of a session."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        #: The session's instance, once the program has read it.
        self._fixed: int | None = None
        #: Each lease's first key that is busy, in cleanup or awaits a late reply, by namespace and
        #: name. The newest is last.
        self._shared: dict[tuple[str, str], Key] = {}
        #: The running cleanups.
        self.cleanups: dict[asyncio.Task[None], Key] = {}

    def fix_instance(self) -> int:
        """The session's instance. The first call adopts that of the newest grant or claim."""
        if self._fixed is None:
            keys = list(self._shared.values())
            busy = [key.instance for key in keys if key.busy]
            candidates = busy or [key.instance for key in keys if key.is_in_doubt()]
            self._fixed = candidates[-1] if candidates else random_instance()
            if len(set(busy)) > 1:
                warn_once(
                    "session.instance is only that of the newest grant, because each call has its "
                    "own: use guard.instance, or read session.instance before the first call"
                )
        return self._fixed

    async def reserve(self, request: Request, ends: int | None) -> Key:
        """A key for a new claim, which must end with `leave`."""
        namespace, name, holder = request.namespace, request.name, request.holder
        key = self._shared.get((namespace, name))
        if key is None:
            key = Key(namespace, name, self._fixed or request.instance, holder, busy=True)
            self._shared[namespace, name] = key
            return key
        # The cleanup finds stray grants by holder name, so a claim with another name needs another
        # key.
        if key.busy or ((key.loose or key.abandoned) and key.holder != holder):
            return Key(namespace, name, random_instance(), holder, busy=True)
        key.busy = True
        try:
            await self._stop_cleanup(key, ends)
        except BaseException:
            key.busy = False
            self._restart_cleanup(key)
            raise
        if not key.is_in_doubt():
            key = Key(namespace, name, self._fixed or request.instance, busy=True)
        del self._shared[namespace, name]
        self._shared[namespace, name] = key
        key.holder, key.stood_until = holder, 0
        key.has_late_grant = False
        return key

    def enter(self, key: Key) -> None:
        """Like `reserve`, for a busy key with a new instance."""
        self._shared.setdefault((key.namespace, key.name), key)

    def is_in_cleanup(self, lease: tuple[str, str]) -> bool:
        """Whether a new claim may have to wait for an earlier key, or to use it. Thread-safe."""
        key = self._shared.get(lease)
        return key is not None and not key.busy

    def leave(self, key: Key, release: Fields | None) -> None:
        """Starts the cleanup. `release` is the call for a grant that may still exist."""
        if self._channel.links.closed:
            return
        key.busy = False
        if key.loose <= key.stood_until:
            key.loose = 0
        if release is None and key.cleanup is None and not key.is_in_doubt():
            self._forget(key)
            return
        key.released.clear()
        key.cleanup = asyncio.create_task(self._clean_up(key, release))
        self.cleanups[key.cleanup] = key
        key.cleanup.add_done_callback(self.cleanups.pop)

    def listen(self, keys: Sequence[Key], call: Call) -> None:
        """Releases the grants that the abandoned attempts of a claim or acquire report later."""
        for attempt in call.abandoned():
            for key in keys:
                key.abandoned += 1
            attempt.reply.add_done_callback(functools.partial(self._on_late, keys, call, attempt))

    def _on_late(self, keys: Sequence[Key], call: Call, attempt: Abandoned, _: object) -> None:
        now = self._channel.clock.now()
        verdict, answer = judge(call.verb, call.body, attempt.reply.result() or {}, None, now)
        for index, key in enumerate(keys):
            key.abandoned -= 1
            key.has_lost_reply |= verdict in (Verdict.DOUBT, Verdict.NONSENSE)
            if verdict is Verdict.DONE:
                grant = answer["grants"][index] if "names" in call.body else answer
                key.late_token = max(key.late_token, grant["token"])
                if key.late_token == grant["token"]:
                    key.late_name = grant["name"]
                key.has_late_grant = True
            elif call.verb == "claim" and verdict in (Verdict.DOUBT, Verdict.NONSENSE):
                # The claim may have arrived only now, after the search for its grant.
                key.loose = max(key.loose, now + attempt.lifetime)
            self._restart_cleanup(key)

    # A cleanup that is still releasing continues by itself, and must not lose its cooldown.
    def _restart_cleanup(self, key: Key) -> None:
        if key.cleanup is not None and key.released.is_set() and not key.busy:
            key.cleanup.cancel()
            self.leave(key, None)

    # An earlier grant of this instance must be gone before the instance claims the lease again.
    async def _stop_cleanup(self, key: Key, ends: int | None) -> None:
        if key.cleanup is None:
            return
        try:
            async with timers.timeout(None if ends is None else self._channel.until(ends)):
                while not key.released.is_set():
                    await key.released.wait()
        except TimeoutError:
            raise self._channel.links.rejection() or Unavailable(
                "an earlier grant was released, and the release is not answered yet; try again"
            ) from None
        key.cleanup.cancel()

    async def _clean_up(self, key: Key, release: Fields | None) -> None:
        while True:
            if release is not None:
                key.released.clear()
                await self._insist("release", release)
            token, key.late_token = key.late_token, 0
            if token > key.token:
                release = key.body(token) | {"name": key.late_name}
                continue
            key.released.set()
            # A slot whose reply is lost ends by itself, within 30 s.
            if key.asked.get("slots") is not None:
                await self._channel.sleep_until(key.loose)
                break
            if not key.loose:
                break
            await self._channel.sleep_until(key.loose)
            lease = await self._insist("get", {"namespace": key.namespace, "name": key.name})
            key.loose = 0
            # The grant may belong to another instance of the same holder. The cluster then refuses
            # the release, which names our instance.
            held = (lease or {}).get("held", {})
            release = key.body(held["token"]) if held.get("holder") == key.holder else None
        self._forget(key)

    def _forget(self, key: Key) -> None:
        is_idle = not key.busy and not key.abandoned
        if is_idle and self._shared.get((key.namespace, key.name)) is key:
            del self._shared[key.namespace, key.name]

    async def _insist(self, verb: str, body: Fields) -> Fields | None:
        loose = 0
        while not self._channel.links.closed:
            call = self._channel.call(verb, body)
            try:
                return (await call.run())[0]
            except TenureError as no:
                # A rejection by every endpoint ends when the token file is replaced.
                if not isinstance(no, Refused) or self._channel.links.rejection():
                    loose = max(loose, call.loose)
                    await timers.sleep(CLEANUP_PAUSE)
                    continue
                if body.get("cooldown_ms") and no.code not in (*GONE, "unauthenticated"):
                    # The grant still exists, and would block the lease for its ttl.
                    _log.warning("releasing %r without its cooldown: %s", body["name"], no)
                    body = body | {"cooldown_ms": None}
                    continue
                if no.code == "not_yours":
                    # After a forced transfer, our next claim gets the grant with the same token.
                    # Wait until no release in flight can end that grant.
                    await self._channel.sleep_until(loose)
                return None
        return None
