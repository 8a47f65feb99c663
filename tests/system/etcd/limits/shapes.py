"""The limits on the size and shape of one request. They need no stored keys."""

from ..wire import Json
from .capped import Error, Server

TOO_LARGE = Error(3, "request is too large")
TOO_MANY = Error(3, "too many operations in txn request")
LONG_KEY = Error(3, 1024)
INVALID = Error(3)
READ = {"request_range": {"key": b"a"}}


def request_bytes(server: Server) -> None:
    fits, exceeds = bytes(60 * 1024 - 100), bytes(60 * 1024)
    server.accepts("Put", {"key": b"a", "value": fits})
    # The second is past the limit for requests on the wire, and the third past etcd's own.
    for value in (exceeds, bytes(200_000), bytes(4 << 20)):
        server.refuses("Put", {"key": b"a", "value": value}, TOO_LARGE)
    halves = [{"request_put": {"key": key, "value": bytes(31 * 1024)}} for key in (b"a", b"b")]
    server.refuses("Txn", {"success": halves[:1], "failure": halves[1:]}, TOO_LARGE)
    server.refuses("Range", {"key": exceeds}, TOO_LARGE)
    lease = int(server.call("LeaseGrant", {"TTL": 3_600})["ID"])
    server.refuses("Campaign", {"name": b"a", "lease": lease, "value": exceeds}, TOO_LARGE)
    for protocol in server.transports:
        TOO_LARGE.check(server.watch(protocol, {"key": bytes(200_000)}, 1)[0], protocol)


def key_bytes(server: Server) -> None:
    server.accepts("Put", {"key": b"k" * 1024})
    server.refuses("Put", {"key": b"k" * 1025}, LONG_KEY)
    server.refuses("Txn", {"failure": [{"request_put": {"key": b"k" * 1025}}]}, LONG_KEY)
    lease = int(server.call("LeaseGrant", {"TTL": 3_600})["ID"])
    for method in ("Lock", "Campaign"):
        server.refuses(method, {"name": b"k" * 1024, "lease": lease}, LONG_KEY)
    for protocol in server.transports:
        assert "canceled" not in server.watch(protocol, {"key": b"k" * 1024}, 1)[0]
        assert "1024" in server.watch(protocol, {"key": b"k" * 2048}, 1)[0]["cancel_reason"]


def operations(server: Server) -> None:
    full: Json = {
        "compare": [{"key": b"a"}] * 128,
        "success": [READ] * 128,
        "failure": [READ] * 128,
    }
    server.accepts("Txn", full)
    for name, items in full.items():
        server.refuses("Txn", {name: items + items[:1]}, TOO_MANY)
    # A nested Txn has only the room that its parent leaves.
    server.accepts("Txn", {"success": [{"request_txn": {"success": [READ] * 127}}]})
    server.refuses("Txn", {"success": [{"request_txn": {"success": [READ] * 128}}]}, TOO_MANY)
    server.refuses("Txn", {"success": [{"request_txn": {"success": [READ] * 64}}] * 20}, TOO_MANY)
    # Each of these takes a few bytes on the wire, and hundreds in memory.
    server.refuses("Txn", {"success": [{}] * 30_000}, TOO_MANY)


def nesting(server: Server) -> None:
    def nested(levels: int) -> Json:
        return {"success": [{"request_txn": nested(levels - 1)} if levels > 1 else READ]}

    server.accepts("Txn", nested(4))
    server.refuses("Txn", nested(5), Error(3, 4))
    # A recursive parser would overflow its stack on these.
    protobuf = b""
    for _ in range(10_000):
        protobuf = _field(2, _field(4, protobuf))
    server.refuses_over("grpc", "Txn", protobuf, Error(3, 4))
    text = b'{"success":[{"request_txn":' * 4_000 + b"{}" + b"}]}" * 4_000
    server.refuses_over("json", "Txn", text, INVALID)
    server.refuses_over("json", "Range", b'{"unknown":' + b"[" * 100_000, INVALID)
    # Protobuf's groups nest too, also in a field that the parser skips.
    server.refuses_over("grpc", "Range", b"\xa3\x06" * 50_000, INVALID)


def ttl(server: Server) -> None:
    server.accepts("LeaseGrant", {"TTL": 24 * 60 * 60})
    server.accepts("LeaseGrant", {"TTL": -(2**63)})
    for seconds in (24 * 60 * 60 + 1, 2**63 - 1):
        server.refuses("LeaseGrant", {"TTL": seconds}, Error(11, "too large lease TTL"))


def numbers(server: Server) -> None:
    future = Error(11, "mvcc: required revision is a future revision")
    server.refuses("Range", {"key": b"a", "revision": 2**63 - 1}, future)
    for extreme in (2**63 - 1, -(2**63)):
        server.accepts("Range", {"key": b"a", "limit": extreme, "max_mod_revision": extreme})
        for protocol in server.transports:
            request = {"key": b"a", "start_revision": extreme, "watch_id": extreme}
            assert server.watch(protocol, request, 1)[0]["created"]
    server.refuses("Range", {"key": b"a", "sort_order": 1, "sort_target": 99}, INVALID)
    server.refuses("Txn", {"compare": [{"key": b"a", "result": 99}]}, INVALID)
    server.refuses_over("json", "Range", b'{"key": "YQ==", "limit": 1e400}', INVALID)
    # A key that claims to have 4 GiB.
    server.refuses_over("grpc", "Put", b"\x0a\xff\xff\xff\xff\x0f", INVALID)


def _field(number: int, body: bytes) -> bytes:
    """A length-delimited field of protobuf."""
    length, prefix = len(body), [number << 3 | 2]
    while length > 127:
        prefix.append(length & 127 | 128)
        length >>= 7
    return bytes([*prefix, length]) + body
