"""Faults that the self-test plants in the responses of the server under test.

The comparison must report each of them, at the kind of call that it was planted in.
"""

from collections.abc import Callable
from dataclasses import dataclass

from ..wire import Json


@dataclass(frozen=True)
class Fault:
    name: str
    method: str
    #: Returns the wrong response, or None if the fault does not apply to this one.
    change: Callable[[Json], Json | None]

    def tamper(self, method: str, response: Json) -> Json:
        changed = self.change(response) if method == self.method else None
        return response if changed is None else changed


def _later_revision(response: Json) -> Json | None:
    if header := response.get("header"):
        return response | {"header": header | {"revision": str(int(header["revision"]) + 1)}}
    return None


def _with(field: str, change: Callable[[Json], object]) -> Callable[[Json], Json | None]:
    """Changes a field in the responses that have it."""
    return lambda response: response | {field: change(response)} if field in response else None


def _longer_ttl(response: Json) -> Json | None:
    granted = response.get("grantedTTL")
    return response | {"TTL": str(int(granted) + 1)} if granted else None


def _without_prev_kv(response: Json) -> list[Json]:
    return [{k: v for k, v in event.items() if k != "prev_kv"} for event in response["events"]]


#: CI plants only the first three, which show within a few calls.
FAULTS = [
    Fault("a write reports a later revision", "Put", _later_revision),
    Fault("a watch repeats an event", "Watch", _with("events", lambda r: r["events"] * 2)),
    Fault("an error has another code", "Txn", _with("code", lambda r: r["code"] + 1)),
    Fault("an error has another text", "Put", _with("message", lambda r: r["message"] + ".")),
    Fault("an error has another HTTP status", "LeaseGrant", _with("http", lambda _: 500)),
    Fault("keys come in reverse order", "Range", _with("kvs", lambda r: r["kvs"][::-1])),
    Fault("a count is a JSON number", "Range", _with("count", lambda r: int(r["count"]))),
    Fault("a Txn loses a response", "Txn", _with("responses", lambda r: r["responses"][1:])),
    Fault("a lease loses a key", "LeaseTimeToLive", _with("keys", lambda r: r["keys"][1:])),
    Fault("a lease outlasts its TTL", "LeaseTimeToLive", _longer_ttl),
    Fault(
        "a keep-alive reports a live lease as lost", "LeaseKeepAlive", _with("TTL", lambda _: "0")
    ),
    Fault("a watch loses events", "Watch", _with("events", lambda r: r["events"][-1:])),
    Fault("events lack the previous value", "Watch", _with("events", _without_prev_kv)),
    Fault("a lock has another key", "Lock", _with("key", lambda _: "YQ==")),
]
