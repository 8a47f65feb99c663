"""One of the two servers under comparison, with its revisions counted from the start of the run."""

import contextlib
import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

from rig import Member

from ..transports import TRANSPORTS, Stream
from ..wire import Json
from .generator import REVISION_FILTERS

REVISIONS = {"revision", "start_revision", "compact_revision", "create_revision", "mod_revision"}
REVISIONS |= {"rev", *REVISION_FILTERS}
EVERYTHING = {"key": b"\0", "range_end": b"\0"}

#: Changes a response of a method. The self-test plants faults with it.
Tamper = Callable[[str, Json], Json]


class Side:
    """Calls go to the member `home`, and a few to `away`. The constructor empties the store."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        home: Member,
        away: Member,
        tamper: Tamper | None = None,
    ) -> None:
        self._home = {name: new(stack, home.etcd_address) for name, new in TRANSPORTS.items()}
        self._away = {name: new(stack, away.etcd_address) for name, new in TRANSPORTS.items()}
        self._tamper = tamper
        for lease in self._prepare("LeaseLeases", {}).get("leases", []):
            self._prepare("LeaseRevoke", {"ID": int(lease["ID"])})
        self._prepare("DeleteRange", EVERYTHING)
        self._offset = int(self._prepare("Range", EVERYTHING)["header"]["revision"]) - 1

    def call(self, protocol: str, method: str, request: Json | bytes, away: bool = False) -> Json:
        transport = (self._away if away else self._home)[protocol]
        return self._incoming(method, transport.call(method, self._outgoing(request)))

    def open(self, protocol: str, method: str, requests: Sequence[Json]) -> Stream:
        stream = self._home[protocol].open(method, self._outgoing(list(requests)))

        def receive(seconds: float) -> Json | None:
            message = stream.receive(seconds)
            return None if message is None else self._incoming(method, message)

        def send(request: Json) -> None:
            stream.send(self._outgoing(request))

        return dataclasses.replace(stream, receive=receive, send=send)

    def _prepare(self, method: str, request: Json) -> Json:
        response = self._home["grpc"].call(method, request)
        assert "code" not in response, f"{method} before the run: {response}"
        return response

    def _outgoing(self, request: Any) -> Any:
        return _shift(request, lambda revision: revision + self._offset * (revision > 0))

    def _incoming(self, method: str, response: Json) -> Json:
        def relative(revision: object) -> object:
            return str(int(revision) - self._offset) if isinstance(revision, str) else revision

        shifted: Json = _shift(response, relative)
        return self._tamper(method, shifted) if self._tamper else shifted


def _shift(value: Any, change: Callable[[Any], object]) -> Any:
    if isinstance(value, dict):
        return {
            name: change(field) if name in REVISIONS else _shift(field, change)
            for name, field in value.items()
        }
    return [_shift(item, change) for item in value] if isinstance(value, list) else value
