"""Every way in which Tenure may answer otherwise than etcd. docs/reference/etcd.md has the same list.

Anything that this file does not name must be equal: fields, their order in lists, error codes, error
texts and HTTP statuses.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass

from ..wire import Json

#: The default of a namespace's longest ttl, in seconds.
TTL_MAX = 24 * 60 * 60
ETCD_TTL_MAX = 9_000_000_000
UNKNOWN_LEASE = "etcdserver: requested lease not found"
NO_KEY = "etcdserver: key not found"


@dataclass(frozen=True)
class Refusal:
    """An error that only Tenure returns. The request does not go to etcd."""

    reason: str
    code: int
    #: None stands for a text of Tenure's own.
    message: str | None = None


LONG_TTL = Refusal("a TTL above 24 hours", 11, "etcdserver: too large lease TTL")
PAST_READ = Refusal("a past revision in a Txn that writes", 12)
# etcd misses the overlap if the delete has no end, or if it is in a later nested Txn.
OVERLAP = Refusal(
    "a put and a delete of one key", 3, "etcdserver: duplicate key given in txn request"
)


def refusals(method: str, request: Json) -> list[Refusal]:
    """The reasons for which only Tenure refuses the request. It may report any of them."""
    if method == "LeaseGrant" and TTL_MAX < request.get("TTL", 0) <= ETCD_TTL_MAX:
        return [LONG_TTL]
    if method != "Txn":
        return []
    found = []
    root = {"request_txn": request}
    writes = _all(root, "request_put") + _all(root, "request_delete_range")
    if writes and any(read.get("revision", 0) > 0 for read in _all(root, "request_range")):
        found.append(PAST_READ)
    if any(map(_etcd_may_miss, _overlaps(request))) or found and has_overlap(request):
        found.append(OVERLAP)
    return found


def repeated_claim(key: bytes, request: Json) -> Json:
    """The Put that Tenure makes, and etcd does not, if a lock's or an election's key exists.

    With it, the cleanup of an earlier call that was canceled cannot delete the key.
    """
    return {"key": key, "value": request.get("value", b""), "lease": request["lease"]}


def from_etcd(
    method: str, request: Json | bytes, expected: Json, actual: Json, seconds: float
) -> Json:
    """Turns etcd's response into the one that Tenure should give. The call took `seconds`."""
    if "http" in expected:
        # Debian builds etcd with a newer gateway, which omits this field of the official releases.
        expected = {"error": expected.get("message")} | expected
    if method in ("Lock", "Campaign", "Proclaim") and expected.get("message") == UNKNOWN_LEASE:
        # Only in these calls, etcd has the code 2 for this error.
        return expected | {"code": 5} | ({"http": 404} if "http" in expected else {})
    keeps_value = method == "Put" and isinstance(request, dict) and request.get("ignore_value")
    if keeps_value and (expected.get("message"), actual.get("message")) == (UNKNOWN_LEASE, NO_KEY):
        # If both the key and the lease are missing, Tenure names the key, as etcd does in a Txn.
        gateway = {"http": 400, "error": NO_KEY} if "http" in expected else {}
        return {"code": 3, "message": NO_KEY} | gateway
    if method in ("LeaseGrant", "LeaseKeepAlive") and seconds > 0.5 and "TTL" in expected:
        # Clients count the TTL from the response, so Tenure subtracts a long delay.
        ttl, lower = int(expected["TTL"]), int(actual.get("TTL", 0))
        if ttl - math.ceil(seconds) <= lower <= ttl:
            others = {name: value for name, value in expected.items() if name != "TTL"}
            return others | ({"TTL": str(lower)} if lower else {})
    return expected


def mask(method: str, request: Json | bytes, response: Json) -> Json:
    """Replaces what differs between two runs of etcd itself, or is a text of its libraries."""
    masked = dict(response)
    if "header" in masked:
        identity = ("cluster_id", "member_id", "raft_term")
        masked["header"] = {
            name: "any" if name in identity and _is_positive(value) else value
            for name, value in masked["header"].items()
        }
    if isinstance(request, bytes):
        # The request is malformed, and the text is the parser's.
        return {name: "any" if name in ("error", "message") else v for name, v in masked.items()}
    if method == "LeaseGrant" and not request.get("ID") and _is_positive(masked.get("ID")):
        masked["ID"] = "any"
    if method == "LeaseTimeToLive" and _is_positive(masked.get("TTL")):
        # `workload` checks the remaining time against its own clock.
        masked["TTL"] = "any"
    # etcd has these two lists in no fixed order.
    if method == "LeaseTimeToLive" and "keys" in masked:
        masked["keys"] = sorted(masked["keys"])
    if method == "LeaseLeases" and "leases" in masked:
        masked["leases"] = sorted(masked["leases"], key=str)
    return masked


def has_overlap(txn: Json) -> bool:
    """Whether some path through the Txn writes a key twice."""
    return any(True for _ in _overlaps(txn))


def _overlaps(txn: Json) -> Iterator[tuple[Json, Json]]:
    """Each operation that writes a key which another one puts, and the write itself."""
    for operations in (txn.get("success", []), txn.get("failure", [])):
        for operation in operations:
            yield from _overlaps(operation["request_txn"]) if "request_txn" in operation else ()
        writers = [operation for operation in operations if "request_range" not in operation]
        for one, other in itertools.permutations(writers, 2):
            writes = _all(other, "request_put") + _all(other, "request_delete_range")
            for put, write in itertools.product(_all(one, "request_put"), writes):
                if _contains(write, put["key"]):
                    yield other, write


def _etcd_may_miss(overlap: tuple[Json, Json]) -> bool:
    operation, write = overlap
    is_nested = "request_txn" in operation and write in _all(operation, "request_delete_range")
    return is_nested or write.get("range_end") == b"\0"


def _all(operation: Json, kind: str) -> list[Json]:
    """The requests of one kind in an operation, in both branches and at any depth."""
    if kind in operation:
        return [operation[kind]]
    txn = operation.get("request_txn", {})
    inner = txn.get("success", []) + txn.get("failure", [])
    return [request for each in inner for request in _all(each, kind)]


def _contains(keys: Json, key: bytes) -> bool:
    start, end = keys["key"], keys.get("range_end")
    return bool(start <= key and (end == b"\0" or key < end) if end else start == key)


def _is_positive(number: object) -> bool:
    return isinstance(number, str) and number.isdigit() and int(number) > 0
