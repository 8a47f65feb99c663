"""A watch: each change once and in order, over any number of connections."""

from dataclasses import dataclass
from types import TracebackType
from typing import Any, Self

from .connections.channel import Channel
from .connections.link import Link, Stream
from .outcome import UNAVAILABLE, Unavailable, is_unauthenticated, refusal


@dataclass(frozen=True)
class Event:
    """One change of one lease. Extends are not events."""

    #: Its revision in the cluster.
    revision: int
    namespace: str
    name: str
    #: `granted`, `confirmed`, `valued`, `ended`, `ending`, `pinned` or `unpinned`.
    what: str
    #: As in the API: `token`, `holder`, `why` …
    detail: dict[str, Any]

    @staticmethod
    def read(fields: dict[str, Any]) -> Event:
        """From the wire."""
        rest = dict(fields)
        revision, namespace, name = rest.pop("revision"), rest.pop("namespace"), rest.pop("name")
        what, detail = next(iter(rest.items()))
        return Event(revision, namespace, name, what, detail)


class Watcher:
    """All events after a revision, for `async for`. After a lost connection, it continues after the
    last event that was read. Raises Refused (`compacted`) if older events are gone: read the state
    again, and watch from there. Raises Unavailable if more than 10,000 events are unread."""

    def __init__(self, channel: Channel, body: dict[str, Any]) -> None:
        #: The last revision that was read: another watch can continue here.
        self.revision: int = 0
        self._channel, self._body = channel, body
        self._frame: tuple[Link, int] | None = None
        self._stream: Stream | None = None
        self._closed = False
        self._unread: list[Event] = []

    async def begin(self, ends: int | None) -> None:
        """Starts the watch after the last revision that was read. `ends` is the deadline."""
        call = self._channel.call("watch", self._body, ends=ends)
        with self._channel.waiting():
            watching, _ = await call.run()
        assert call.frame is not None
        link, frame = self._frame = call.frame
        self._stream = link.stream(frame)
        if "after" not in self._body:
            self._body["after"] = str(watching["revision"])
        self.revision = int(self._body["after"])

    def close(self) -> None:
        """Ends the watch."""
        if self._frame is not None:
            link, frame = self._frame
            link.forget(frame)
        self._closed = True

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        while not self._unread:
            if self._closed:
                raise StopAsyncIteration
            self._channel.check_usable()
            if self._stream is None:
                await self.begin(None)
                continue
            pushed = await self._stream.queue.get()
            if isinstance(pushed, list):
                self._stream.unread -= len(pushed)
                self._unread = [
                    event for event in map(Event.read, pushed) if event.revision > self.revision
                ]
                continue
            self._stream = None
            if pushed is not None and not await self._can_resume_after(pushed):
                self._closed = True
                problem = pushed["error"]
                raise (
                    Unavailable(problem["message"])
                    if problem["code"] == "unread"
                    else refusal(problem)
                )
        event = self._unread.pop(0)
        self.revision = event.revision
        self._body["after"] = str(event.revision)
        return event

    async def _can_resume_after(self, reply: dict[str, Any]) -> bool:
        if is_unauthenticated(reply) and self._frame is not None:
            return await self._channel.links.renew(self._frame[0])
        return reply["error"]["code"] in UNAVAILABLE

    def _put_back(self, event: Event) -> None:
        """Keeps an event for the next read, because its reader was interrupted."""
        self._unread.insert(0, event)
        self.revision = event.revision - 1

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()
