"""A session with a cluster: one instance that claims, waits for and reads leases.

If a claim gets no response, the session later checks whether it won, and releases the grant.

The states of a lease in a session:

    free ──hold, claim──▶ claiming ──granted, confirmed──▶ guarded
     ▲                       │ any other outcome              │ released, transferred, lost
     └────────cleanup────────┴────────────────────────────────┘
"""

import asyncio
from ssl import SSLContext
from types import TracebackType
from typing import Any, Self

from .arguments import random_instance, seconds
from .belief import Belief
from .call import DEADLINE_SECONDS, Call
from .clock import MS, SECOND, Clock
from .fork import process
from .guard import Guard
from .key import Key
from .links import Links, endpoint
from .names import composed
from .outcome import Refused, TenureError, Unavailable, Unknown
from .terminate import EXIT_CODE, Termination
from .tls import context as tls_context
from .tls import is_guarded
from .tls import token as token_of
from .watch import Watcher

Fields = dict[str, Any]
Leases = list[Fields]
Tasks = list[asyncio.Task[Any]]

TTL_SECONDS = 15.0
#: The time that the cluster gives a holder to confirm a grant from the queue: shortest and longest,
#: in seconds.
CONFIRM_SECONDS_MIN, CONFIRM_SECONDS_MAX = 0.5, 2.0
#: How long after its own timeout a wait or acquire may still be answered, in seconds.
WAIT_SLACK = 2.0
#: The pause between attempts to release a lease that may still be held, in seconds.
TIDY_AGAIN = 2.0
#: Refusals of a confirmation that only mean that the grant is gone, or about to end.
TOO_LATE = frozenset("lost stale_token not_yours held cooldown queued ending".split())


def connect(*endpoints: str, tls: SSLContext | None = None, token: str | None = None) -> "Session":
    """A session over these members of one cluster (`HOST:PORT`, several separated by commas), for
    `async with`. Entering the block connects, and raises Unavailable if no member can be reached.
    Leaving it releases what is still held. For an `https://HOST:PORT` endpoint, it uses `tls` or
    the files in TENURE_CA, TENURE_CERT and TENURE_KEY. Its credential is `token`, or the one in
    TENURE_CREDENTIAL, TENURE_TOKEN_FILE or TENURE_TOKEN."""
    form = 'write connect("a:7400", "b:7400"), or connect("a:7400,b:7400")'
    if wrong := [one for one in endpoints if not isinstance(one, str)]:
        raise TypeError(f"an endpoint must be a string, not {wrong[0]!r}: {form}")
    if not endpoints:
        raise ValueError(f"connect needs at least one endpoint: {form}")
    found = [endpoint(one) for text in endpoints for one in text.split(",")]
    if tls is None and any(one.startswith("https://") for one in found):
        tls = tls_context()
    known_by = token_of(token)
    if known_by and (open_to_all := [one for one in found if not is_guarded(one)]):
        raise ValueError(
            f"sending a token to another machine requires TLS: write https://{open_to_all[0]}"
        )
    return Session(found, tls=tls, token=known_by)


class Session:
    """Created by `connect`. Times are in seconds unless stated otherwise; tokens and revisions are
    ints."""

    def __init__(
        self,
        endpoints: list[str],
        clock: Clock | None = None,
        tls: SSLContext | None = None,
        token: str | None = None,
    ) -> None:
        #: Holder time, in ns.
        self.clock = clock or Clock()
        #: Tells this session's claims from those of every other program with the same holder name:
        #: random, and never 0.
        self.instance = random_instance()
        self._seq = 0
        self._keys: dict[tuple[str, str], Key] = {}
        self._guards: dict[Key, Guard] = {}
        self._links = Links(endpoints, tls, token, self._ttl_at_stake)
        self._is_used = False
        self._termination: Termination | None = None

    async def hold(
        self,
        name: str,
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str = "default",
        timeout: float | None = None,
    ) -> Guard:
        """Claims the lease, or waits for it in a first-in, first-out queue. The position in the
        queue survives a reconnect. Refused as `still_held` after `timeout` seconds, if given.
        """
        body: Fields = {"namespace": namespace, "name": name, "holder": holder, "value": value}
        # The time that is left is set when the call is sent.
        body |= {
            "ttl_ms": round(seconds("ttl", ttl) * 1_000),
            "timeout_ms": None if timeout is None else 1,
        }
        ends = None if timeout is None else seconds("timeout", timeout) + WAIT_SLACK
        return await self._take("acquire", body, self._ends(ends))

    async def claim(
        self,
        name: str,
        *,
        holder: str,
        ttl: float = TTL_SECONDS,
        value: str | None = None,
        namespace: str = "default",
        within: float = DEADLINE_SECONDS,
    ) -> Guard:
        """Takes the lease if it is free, and keeps it. Refused as `held` otherwise. `within` limits
        the time for the answer."""
        body: Fields = {"namespace": namespace, "name": name, "holder": holder, "value": value}
        body["ttl_ms"] = round(seconds("ttl", ttl) * 1_000)
        return await self._take("claim", body, self._ends(seconds("within", within)))

    async def wait(
        self,
        name: str,
        *,
        after: int | None = None,
        timeout: float | None = None,
        namespace: str = "default",
    ) -> int:
        """Waits until the lease is free, and returns that revision. Refused as `still_held`
        after the timeout. Pass the revision of a refused claim as `after` to ignore older
        states.
        """
        body: Fields = {
            "namespace": namespace,
            "name": name,
            "after": None if after is None else str(after),
        }
        body["timeout_ms"] = (
            None if timeout is None else max(1, round(seconds("timeout", timeout) * 1_000))
        )
        ends = self._ends(None if timeout is None else timeout + WAIT_SLACK)
        free, _ = await self.call("wait", body, ends=ends).run()
        return int(free["revision"])

    async def get(self, name: str, *, namespace: str = "default") -> Fields:
        """One lease: `held` (if it is) with `holder`, `token`, `remaining_ms` …; `last_end`;
        `revision`."""
        return await self._ask("get", namespace=namespace, name=name)

    async def list(
        self, *, namespace: str | None = None, prefix: str | None = None, holder: str | None = None
    ) -> Leases:
        """All matching leases. They are read in pages, and may change between two of them."""
        leases: Leases = []
        after = None
        while True:
            page = await self._ask(
                "list", namespace=namespace, prefix=prefix, holder=holder, limit=1_000, after=after
            )
            leases += page["leases"]
            after = page.get("next")
            if after is None:
                return leases

    async def count(
        self, *, namespace: str | None = None, prefix: str | None = None, holder: str | None = None
    ) -> int:
        """The number of matching leases that are held."""
        return int(
            (await self._ask("count", namespace=namespace, prefix=prefix, holder=holder))["held"]
        )

    async def history(
        self, name: str | None = None, *, namespace: str = "default", limit: int | None = None
    ) -> Leases:
        """How grants ended, newest first: `namespace`, `name` and `end` of each."""
        ends: Leases = (await self._ask("history", namespace=namespace, name=name, limit=limit))[
            "ends"
        ]
        return ends

    async def check(self, name: str, token: int, *, namespace: str = "default") -> Fields:
        """For a resource that fences. Refused as `stale_token`, `not_yours` or `lost` unless the
        token is the current grant's."""
        return await self._ask("check", namespace=namespace, name=name, token=str(token))

    async def revoke(
        self, name: str, token: int, *, why: str = "", now: bool = False, namespace: str = "default"
    ) -> Fields:
        """Revokes a grant, as an operator. It ends at its deadline. With `now`, it ends
        immediately, although its holder may still be acting on it.
        """
        return await self._ask(
            "revoke", namespace=namespace, name=name, token=str(token), why=why, now=now
        )

    async def watch(
        self,
        *,
        name: str | None = None,
        prefix: str | None = None,
        after: int | None = None,
        namespace: str = "default",
    ) -> Watcher:
        """Watches one lease, a name prefix or a whole namespace. Starts after the revision
        `after`, or else now. Returns when the watch has started.
        """
        body = {
            "namespace": namespace,
            "name": name,
            "prefix": prefix,
            "after": None if after is None else str(after),
        }
        watcher = Watcher(
            self, {field: value for field, value in body.items() if value is not None}
        )
        await watcher.begin(self._ends(DEADLINE_SECONDS))
        return watcher

    async def close(self) -> None:
        """Releases what is still held, within 5 s, and closes the connection. Belief ends at once.
        In a forked child it does nothing: leases and connection belong to the parent."""
        if self.is_inherited():
            return
        try:
            await self._close()
        finally:
            if self._termination is not None:
                self._termination.end()

    async def __aenter__(self) -> Self:
        self._use()
        self._links.check_open()
        if not await self._links.first():
            raise Unavailable(self._links.unreachable())
        self._termination = Termination(self.close)
        self._termination.begin()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.close()
        if (
            self._termination is not None
            and self._termination.is_last()
            and kind is asyncio.CancelledError
        ):
            raise SystemExit(EXIT_CODE)

    # For the rest of the package.

    def is_inherited(self) -> bool:
        """Whether this process inherited the session by a fork."""
        return self._links.process != process()

    def check_open(self) -> None:
        """Raises Unavailable if the session is closed, or belongs to another process."""
        self._links.check_open()

    def call(
        self,
        verb: str,
        body: Fields,
        *,
        ttl: float | None = None,
        ends: int | None = -1,
        **more: Any,
    ) -> Call:
        """Prepares a call. `ends` is its deadline in ns of holder time, or None for no deadline.
        The default is 5 s from now.
        """
        self._use()
        body = composed({field: value for field, value in body.items() if value is not None})
        ends = self._ends(DEADLINE_SECONDS) if ends == -1 else ends
        return Call(self._links, self.clock, verb, body, ends=ends, ttl=ttl, **more)

    def leave(self, key: Key, token: int | None) -> None:
        """The lease is no longer claimed or guarded here. Releases `token`, if it may still exist,
        and later whatever an unanswered attempt may win."""
        if self.is_inherited():
            return
        self._guards.pop(key, None)
        key.busy = False
        if key.loose <= key.stood_until:
            key.loose = 0
        key.released.clear()
        key.tidying = asyncio.create_task(self._tidy(key, token))

    # A program may create its session before it forks, and open it in each child. Each child then
    # needs an instance of its own.
    def _use(self) -> None:
        if not self._is_used and self.is_inherited():
            self._links.process, self.instance = process(), random_instance()
        self._is_used = True

    async def _close(self) -> None:
        tasks: Tasks = [asyncio.create_task(guard.release()) for guard in self._guards.values()]
        tasks += [
            asyncio.create_task(key.released.wait())
            for key in self._keys.values()
            if key.tidying is not None
        ]
        if tasks:
            await asyncio.wait(tasks, timeout=DEADLINE_SECONDS)
        tasks += [key.tidying for key in self._keys.values() if key.tidying is not None]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._links.close()

    async def _take(self, verb: str, body: Fields, ends: int | None) -> Guard:
        self._use()
        self._links.check_open()
        body = composed(body)
        names = (body["namespace"], body["name"])
        key = self._keys.setdefault(names, Key(*names))
        if key in self._guards:
            self._guards[key].settle()
        if key.busy:
            message = f"this session claims or holds {names[0]}:{names[1]} already: release that, or use another session"
            raise Refused(
                {"code": "held", "message": message, "holder": key.holder, "by_you": True}
            )
        key.busy = True
        try:
            await self._released(key, ends)
        except BaseException:
            key.busy = False
            raise
        token: int | None = None
        try:
            key.holder, key.stood_until = body["holder"], 0
            while True:
                grant, sent_at = await self._claim(key, verb, body, ends)
                token = grant["token"]
                belief = Belief(sent_at, self.clock.now(), grant)
                if not belief.is_held(self.clock.now()):
                    # The grant came from the queue, at a time that we could not know, or its answer
                    # took too long.
                    belief = await self._confirm(key, body, grant, ends) or belief
                if belief.is_held(self.clock.now()):
                    guard = self._guards[key] = Guard(self, key, belief)
                    return guard
        except BaseException:
            self.leave(key, token)
            raise

    # Every invocation is a new claim with a new sequence number.
    async def _claim(
        self, key: Key, verb: str, body: Fields, ends: int | None, **more: Any
    ) -> tuple[Fields, int]:
        body = {**body, "instance": str(self.instance), "seq": str(self._next_seq())}
        more = more or {"ttl": body["ttl_ms"] / 1_000}
        if body.get("timeout_ms") is not None and ends is not None:
            body["timeout_ms"] = max(1, (ends - self.clock.now()) // MS - round(WAIT_SLACK * 1_000))
        call = self.call(verb, body, ends=ends, **more)
        try:
            return await call.run(self._next_seq)
        finally:
            key.loose = max(key.loose, call.loose)

    # None if the grant is gone, and the lease must be claimed again.
    async def _confirm(
        self, key: Key, body: Fields, grant: Fields, ends: int | None
    ) -> Belief | None:
        window = min(CONFIRM_SECONDS_MAX, max(CONFIRM_SECONDS_MIN, body["ttl_ms"] / 1_000))
        # Time for two attempts, and for a round trip across a continent.
        more = {"ttl": window, "patience": window / 3}
        until = self._ends(max(window, body["ttl_ms"] / 1_000))
        until = until if ends is None or until is None else min(until, ends)
        try:
            if body["value"] is not None:
                # A grant from the queue has no value yet.
                claim = {field: value for field, value in body.items() if field != "timeout_ms"}
                grant, sent_at = await self._claim(key, "claim", claim, until, **more)
            else:
                extend = {field: body[field] for field in ("namespace", "name", "ttl_ms")}
                extend |= {"token": str(grant["token"]), "instance": str(self.instance)}
                grant, sent_at = await self.call("extend", extend, ends=until, **more).run()
        except Refused as no:
            if no.code not in TOO_LATE:
                raise
            return None
        except (Unavailable, Unknown):
            if ends is not None and ends <= self.clock.now():
                raise
            return None
        return Belief(sent_at, self.clock.now(), grant)

    # An earlier token of this session must be gone before the session claims the lease again.
    async def _released(self, key: Key, ends: int | None) -> None:
        if key.tidying is None:
            return
        try:
            async with asyncio.timeout(
                None if ends is None else max(0, ends - self.clock.now()) / SECOND
            ):
                await key.released.wait()
        except TimeoutError:
            raise Unavailable(
                "an earlier grant was released, and the release is not answered yet; try again"
            ) from None
        finally:
            if key.released.is_set():
                # The cleanup task may be cancelled only after its release has completed.
                key.tidying.cancel()

    async def _tidy(self, key: Key, token: int | None) -> None:
        body = {"namespace": key.namespace, "name": key.name}
        while True:
            if token is not None:
                key.released.clear()
                await self._insist(
                    "release", {**body, "token": str(token), "instance": str(self.instance)}
                )
            key.released.set()
            if not key.loose:
                break
            await self._until(key.loose)
            lease = await self._insist("get", body)
            key.loose = 0
            # It may belong to another instance of the same holder. Our release names our instance,
            # and is refused then.
            held = composed((lease or {}).get("held", {}))
            token = held["token"] if held.get("holder") == key.holder else None
        if not key.busy:
            self._keys.pop((key.namespace, key.name), None)

    async def _insist(self, verb: str, body: Fields) -> Fields | None:
        loose = 0
        while not self._links.closed:
            call = self.call(verb, body)
            try:
                return (await call.run())[0]
            except Refused as no:
                if no.code == "not_yours":
                    # After a forced transfer, our next claim gets the grant with the same token.
                    # Wait until no release in flight can end that grant.
                    await self._until(loose)
                return None
            except TenureError:
                loose = max(loose, call.loose)
                await asyncio.sleep(TIDY_AGAIN)
        return None

    async def _until(self, instant: int) -> None:
        while self.clock.now() < instant:
            await asyncio.sleep(min((instant - self.clock.now()) / SECOND, 1.0))

    async def _ask(self, verb: str, **body: Any) -> Fields:
        return (await self.call(verb, body).run())[0]

    def _next_seq(self) -> int:
        self._seq += 1
        return self._seq

    def _ends(self, seconds: float | None) -> int | None:
        return None if seconds is None else self.clock.now() + int(seconds * SECOND)

    # The shortest ttl of the grants that may exist, in seconds.
    def _ttl_at_stake(self) -> float | None:
        return min((guard.ttl for guard in self._guards.values()), default=None)
