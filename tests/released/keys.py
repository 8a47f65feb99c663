"""The keys of etcd's API in the stored data."""

import base64
from typing import Any

from rig import (
    Member,
)

#: The range of all keys.
ALL = {"key": "AA==", "range_end": "AA=="}


def call(member: Member, path: str, **body: Any) -> Any:
    status, answer = member.etcd(f"/v3/{path}", body)
    assert status == 200, f"{path} {body}: {status} {answer}"
    return answer


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


def put(key: bytes, value: bytes, **more: Any) -> dict[str, Any]:
    return {"key": encoded(key), "value": encoded(value), **more}


def fill_keys(member: Member) -> None:
    """Keys with and without a lease, and a history with every kind of change."""
    call(member, "lease/grant", ID=1, TTL=80_000)
    call(member, "lease/grant", ID=2, TTL=80_000)
    call(member, "kv/put", **put(b"config", b"1"))
    call(member, "kv/put", **put(b"deleted", b"1"))
    call(member, "kv/put", **put(b"lock/2", b"", lease=2))
    call(member, "kv/put", **put(b"\xff\x00binary", b"\x00\xff"))
    is_new = {"key": encoded(b"lock/1"), "target": "CREATE", "create_revision": 0}
    nested = {"success": [{"request_put": put(b"config", b"2")}]}
    success = [{"request_put": put(b"lock/1", b"a", lease=1)}, {"request_txn": nested}]
    assert call(member, "kv/txn", compare=[is_new], success=success)["succeeded"]
    call(member, "kv/deleterange", key=encoded(b"deleted"))
    call(member, "lease/revoke", ID=2)


def read_keys(member: Member) -> dict[str, Any]:
    """The keys, those of the live lease, and the keys of a past revision unless it is compacted."""
    keys = call(member, "kv/range", **ALL).get("kvs")
    if not keys:
        return {}
    past = member.etcd("/v3/kv/range", ALL | {"revision": keys[-1]["create_revision"]})[1]
    leased = call(member, "lease/timetolive", ID=1, keys=True)["keys"]
    return {"keys": keys, "leased_keys": leased, "past_keys": past.get("kvs")}
