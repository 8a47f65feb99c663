"""The calls of a session that need no guard: reads, waits, watches and revokes."""

import abc
from types import EllipsisType

from .configuration.arguments import Duration, seconds
from .configuration.namespace import DEFAULT, DynamicNamespace
from .connections.call import DEADLINE_SECONDS
from .connections.channel import Channel
from .leases.claimer import WAIT_SLACK
from .results import Fields, HistoryEntry, Lease, LeaseQueue, Revocation, TokenCheck
from .watch import Watcher

# In the class, `list` is a method.
Leases = list[Lease]
History = list[HistoryEntry]


class Queries(abc.ABC):
    """A base class of `Session`."""

    #: The namespace of each call that names none.
    namespace = DynamicNamespace(lambda self: self._default_namespace())

    @abc.abstractmethod
    def _default_namespace(self) -> str:
        """The namespace, if the program has named none."""

    @property
    @abc.abstractmethod
    def _channel(self) -> Channel:
        """The channel of this process."""

    async def wait(
        self,
        name: str,
        *,
        after: int | None = None,
        timeout: Duration | None = None,
        namespace: str | None = None,
    ) -> int:
        """Waits until the lease is free, and returns that revision. Refused as `still_held`
        after the timeout. Pass the revision of a refused claim as `after` to ignore older
        states.
        """
        body: Fields = {
            "namespace": self._namespace(namespace),
            "name": name,
            "after": None if after is None else str(after),
        }
        ends = None
        if timeout is not None:
            limit = seconds("timeout", timeout)
            body["timeout_ms"] = max(1, round(limit * 1_000))
            ends = self._channel.after(limit + WAIT_SLACK)
        with self._channel.waiting():
            free, _ = await self._channel.call("wait", body, ends=ends).run()
        return int(free["revision"])

    async def get(self, name: str, *, namespace: str | None = None) -> Lease:
        """Reads one lease. A lease that was never claimed reads as free."""
        namespace = self._namespace(namespace)
        return Lease(await self._channel.ask("get", namespace=namespace, name=name))

    async def list(
        self,
        *,
        namespace: str | EllipsisType | None = ...,
        prefix: str | None = None,
        holder: str | None = None,
    ) -> Leases:
        """All matching leases. They are read in pages, and may change between two of them.

        `namespace=None` covers all namespaces. Without the argument, the call covers the session's
        namespace, or all if that is `default`."""
        namespace = self._filter(namespace)
        leases: Leases = []
        after = None
        while True:
            page = await self._channel.ask(
                "list", namespace=namespace, prefix=prefix, holder=holder, limit=1_000, after=after
            )
            leases += map(Lease, page["leases"])
            after = page.get("next")
            if after is None:
                return leases

    async def count(
        self,
        *,
        namespace: str | EllipsisType | None = ...,
        prefix: str | None = None,
        holder: str | None = None,
    ) -> int:
        """The number of matching leases that are held. `namespace` is as in `list`."""
        namespace = self._filter(namespace)
        count = await self._channel.ask("count", namespace=namespace, prefix=prefix, holder=holder)
        return int(count["held"])

    async def history(
        self, name: str | None = None, *, namespace: str | None = None, limit: int | None = None
    ) -> History:
        """How grants ended, newest first."""
        namespace = self._namespace(namespace)
        history = await self._channel.ask("history", namespace=namespace, name=name, limit=limit)
        return [HistoryEntry(entry) for entry in history["ends"]]

    async def queue(
        self, name: str, *, namespace: str | None = None, limit: int | None = None
    ) -> LeaseQueue:
        """The waiters of a lease, in order: the first `limit`, by default 100. For the name of a
        pool, `pool` has its slots and waiters."""
        namespace = self._namespace(namespace)
        queue = await self._channel.ask("queue", namespace=namespace, name=name, limit=limit)
        return LeaseQueue(queue)

    async def check(self, name: str, token: int, *, namespace: str | None = None) -> TokenCheck:
        """Checks a fencing token. Refused as `stale_token`, `not_yours` or `lost` unless the
        token is the current grant's."""
        namespace = self._namespace(namespace)
        check = await self._channel.ask("check", namespace=namespace, name=name, token=str(token))
        return TokenCheck(check)

    async def revoke(
        self,
        name: str,
        token: int,
        *,
        why: str = "",
        now: bool = False,
        namespace: str | None = None,
    ) -> Revocation:
        """Revokes a grant, as an operator. It ends at its deadline. With `now`, it ends
        immediately, although its holder may still be acting on it. `now` also ends the cooldown
        that followed the grant, for example to run an occurrence again, with its marker.
        """
        grant = {"namespace": self._namespace(namespace), "name": name, "token": str(token)}
        return Revocation(await self._channel.ask("revoke", **grant, why=why, now=now))

    async def watch(
        self,
        *,
        name: str | None = None,
        prefix: str | None = None,
        after: int | None = None,
        namespace: str | None = None,
    ) -> Watcher:
        """Watches one lease, a name prefix or a whole namespace. Starts after the revision
        `after`, or else now. Returns when the watch has started.
        """
        body = {
            "namespace": self._namespace(namespace),
            "name": name,
            "prefix": prefix,
            "after": None if after is None else str(after),
        }
        watcher = Watcher(
            self._channel, {field: value for field, value in body.items() if value is not None}
        )
        await watcher.begin(self._channel.after(DEADLINE_SECONDS))
        return watcher

    def _namespace(self, given: str | None) -> str:
        return self.namespace if given is None else given

    # Programs that configure no namespace rely on `list` and `count` to cover all of them.
    def _filter(self, given: str | EllipsisType | None) -> str | None:
        if given is not ...:
            return given
        return None if self.namespace == DEFAULT else self.namespace
