"""Watches on both sides, and the comparison of their events.

A server may group revisions into responses as it likes, so the events of each watch are collected
and compared as one list. A progress response shows that a list is complete. The gateway cannot ask
for one on an open stream, so each watch there has a twin on gRPC, which gives the number of events.
"""

import collections
import contextlib
import time
from dataclasses import dataclass

from ..transports import PATIENCE, Stream
from ..wire import Json
from .generator import KEYS, Filter, Generator
from .pair import EVENTS, Mismatch, Pair, next_message
from .sides import EVERYTHING

WATCHES_MAX = 12
PROGRESS: Json = {"progress_request": {}}
#: The watch id of a response that is for the whole stream.
WHOLE_STREAM = -1


class Inbox:
    """Reads one stream. It keeps the events by watch id, and hands out the other responses."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        self.events: dict[int, list[Json]] = collections.defaultdict(list)
        #: The revision of the last event of each watch.
        self._positions: dict[int, int] = {}

    def response(self, request: Json) -> Json:
        """Waits for the response to a create or a cancel."""
        while True:
            message = next_message(self.stream, "Watch", request)
            if not self._keep(message) and not _is_progress(message):
                self._positions.pop(_id(message), None)
                return message

    def progress(self, revision: int) -> Json:
        """Waits until the stream has delivered everything up to the revision."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            # etcd drops the request while one of the stream's watches is catching up.
            self.stream.send(PROGRESS)
            while (message := self.stream.receive(0.02)) is not None:
                if self._keep(message):
                    continue
                if not _is_progress(message) or int(message["header"]["revision"]) >= revision:
                    return message
        raise Mismatch(f"Watch sent no progress for {PATIENCE} s", revision=revision)

    def fill(self, count: int, request: Json) -> None:
        """Waits until the stream has delivered that many events."""
        while sum(map(len, self.events.values())) < count:
            if not self._keep(message := next_message(self.stream, "Watch", request)):
                raise Mismatch("Watch sent no events", request=request, response=message)

    def take(self) -> dict[int, list[Json]]:
        taken = dict(self.events)
        self.events.clear()
        return taken

    def _keep(self, message: Json) -> bool:
        if "events" not in message:
            return False
        watch, events = _id(message), message["events"]
        first, last = (int(events[at]["kv"]["mod_revision"]) for at in (0, -1))
        if first <= self._positions.get(watch, 0):
            raise Mismatch("Watch split or repeated a revision", response=message)
        has_other_fields = message.keys() - {"header", "watch_id", "events"}
        if has_other_fields or int(message["header"]["revision"]) < last:
            raise Mismatch("Watch sent events with a wrong header or flags", response=message)
        self._positions[watch] = last
        self.events[watch] += events
        return True


@dataclass
class Watch:
    request: Json
    #: The twin's streams on the gateway, if it has one, and what closes them.
    twins: list[Inbox]
    stack: contextlib.ExitStack


class Watches:
    def __init__(self, stack: contextlib.ExitStack, pair: Pair, random: Generator) -> None:
        self._pair, self._random = pair, random
        self._inboxes = list(map(Inbox, stack.enter_context(pair.open("grpc", "Watch", []))))
        self._watches: dict[int, Watch] = {}
        stack.callback(self._close_twins)
        # Watch 0 stays. It sees every change, also those whose responses do not show the keys.
        self._create(EVERYTHING | {"prev_kv": True}, with_twin=False)

    def create(self) -> None:
        if len(self._watches) >= WATCHES_MAX:
            self.cancel()
        random = self._random
        request = random.keys() | random.flags(0.5, "prev_kv") | random.flags(0.05, "fragment")
        if random.chance(0.02):
            request["key"] = b""
        if random.chance(0.3):
            request["filters"] = random.choices(list(Filter), k=random.choice([1, 1, 1, 2]))
        if random.chance(0.6):
            distance = random.choice([0, 1, 2, random.randint(-40, 10), random.randint(-300, 0)])
            # Revision 1 has the changes that emptied the store, which differ between the sides.
            request["start_revision"] = max(2, self._pair.revision + distance)
        if random.chance(0.25):
            request["watch_id"] = random.choice([*self._watches, max(self._watches) + 1, 2**40])
        self._create(request, with_twin=random.chance(0.4))

    def cancel(self) -> None:
        """Compares all events, and cancels up to three watches."""
        self.settle()
        candidates = sorted(self._watches.keys() - {0})
        for watch in self._random.sample(candidates, min(3, len(candidates))):
            request = {"cancel_request": {"watch_id": watch}}
            self._exchange(request)
            self._watches.pop(watch).stack.close()
            if self._random.chance(0.2):
                # A second cancel gets no response. One would be taken for that of a later request.
                for inbox in self._inboxes:
                    inbox.stream.send(request)

    def settle(self) -> None:
        """Waits for all events so far, and compares them."""
        pair = self._pair
        # A new revision tells this progress response from late answers to earlier requests. etcd
        # sends none while a watch waits for a future revision.
        starts = [watch.request.get("start_revision", 0) for watch in self._watches.values()]
        goal = max(pair.revision + 1, *starts)
        while pair.revision < goal:
            pair.call("grpc", "Put", {"key": self._random.choice(KEYS)})
        expected, actual = (inbox.progress(pair.revision) for inbox in self._inboxes)
        pair.compare("grpc", "Watch", PROGRESS, expected, actual)
        wanted, got = (inbox.take() for inbox in self._inboxes)
        for number in sorted(wanted.keys() | got.keys() | self._watches.keys()):
            watch, events = self._watches.get(number), wanted.get(number, [])
            request = watch.request if watch else {"canceled": number}
            self._compare("grpc", request, events, got.get(number, []))
            if watch and watch.twins:
                for twin in watch.twins:
                    twin.fill(len(events), request)
                twin_id = request.get("watch_id", 0)
                self._compare("json", request, *(t.take().get(twin_id, []) for t in watch.twins))

    def _create(self, request: Json, with_twin: bool) -> None:
        create = {"create_request": request}
        response = self._exchange(create)
        if "canceled" in response:
            return
        watch = self._watches[_id(response)] = Watch(request, [], contextlib.ExitStack())
        if with_twin:
            streams = watch.stack.enter_context(self._pair.open("json", "Watch", [create]))
            self._pair.receive("json", "Watch", create, streams)
            watch.twins = list(map(Inbox, streams))

    def _exchange(self, request: Json) -> Json:
        for inbox in self._inboxes:
            inbox.stream.send(request)
        expected, actual = (inbox.response(request) for inbox in self._inboxes)
        return self._pair.compare("grpc", "Watch", request, expected, actual)

    def _compare(self, protocol: str, request: Json, wanted: list[Json], got: list[Json]) -> None:
        if wanted != got:
            at = next(
                at for at in range(len(wanted) + 1) if wanted[at : at + 1] != got[at : at + 1]
            )
            rest = {"etcd": wanted[at : at + 3], "tested": got[at : at + 3]}
            raise Mismatch(f"Watch events over {protocol}", request=request, **rest)
        for event in wanted:
            self._pair.tally[EVENTS, event.get("type", "PUT").lower(), protocol] += 1

    def _close_twins(self) -> None:
        for watch in self._watches.values():
            watch.stack.close()


def _id(response: Json) -> int:
    return int(response.get("watch_id", 0))


def _is_progress(response: Json) -> bool:
    return _id(response) == WHOLE_STREAM and "created" not in response
