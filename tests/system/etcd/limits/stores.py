"""The limits on what a server stores, and on the work that stored keys can cause."""

import contextlib
import itertools
import time
from concurrent.futures import ThreadPoolExecutor

from rig import until

from ..transports import PATIENCE, Stream
from ..wire import Json
from .capped import EVERYTHING, Error, Server

NO_SPACE = Error(8, "mvcc: database space exceeded")
COMPACTED = Error(11, "mvcc: required revision has been compacted")
OVERLOADED = Error(14, "too many requests")
LARGE_VALUE = bytes(60_000)
COUNT = {"request_range": EVERYTHING | {"count_only": True}}


def visits(server: Server) -> None:
    _put_keys(server, range(2_000))
    server.accepts("Txn", {"success": [COUNT] * 125})
    server.refuses("Txn", {"success": [COUNT] * 126}, Error(8, 250_000))
    compares = [EVERYTHING | {"version": 1}] * 126
    request = {"compare": compares, "success": [{"request_put": {"key": b"a"}}]}
    server.refuses("Txn", request, Error(8, 250_000))
    _check_refused_write(server, [COUNT] * 126, Error(8, 250_000))


def response_bytes(server: Server) -> None:
    for number in range(10):
        server.call("Put", {"key": _key(number), "value": LARGE_VALUE})
    reads = [{"request_range": EVERYTHING}] * 120
    server.refuses("Txn", {"success": reads}, Error(8, 64 << 20))
    server.accepts("Txn", {"success": [{"request_range": EVERYTHING | {"keys_only": True}}] * 120})
    _check_refused_write(server, reads, Error(8, 64 << 20))


def keyspace_bytes(server: Server) -> None:
    """Also the bytes of the history, and the largest response."""
    start = server.revision() + 1
    count, rest = divmod(32 << 20, len(_key(0) + LARGE_VALUE))
    for number in range(count):
        server.call("Put", {"key": _key(number), "value": LARGE_VALUE})
    server.call("Put", {"key": b"key/a", "value": bytes(rest - 5)})
    server.refuses("Put", {"key": b"key/b"}, NO_SPACE)
    server.refuses("Put", {"key": b"key/a", "value": bytes(rest - 4)}, NO_SPACE)
    server.accepts("Put", {"key": _key(0), "value": LARGE_VALUE})
    server.accepts("Txn", {"success": [{"request_range": EVERYTHING}]})
    server.refuses("Txn", {"success": [{"request_range": EVERYTHING}] * 3}, Error(8, 64 << 20))
    _check_compacted(server, start)
    _check_reserve(server)
    server.call("DeleteRange", {"key": b"key/a"})
    server.accepts("Put", {"key": b"key/b"})


def keyspace_keys(server: Server) -> None:
    """Also the changes of the history."""
    start = server.revision() + 1
    _put_keys(server, range(100_000))
    server.refuses("Put", {"key": b"key/a"}, NO_SPACE)
    lease = int(server.call("LeaseGrant", {"TTL": 3_600})["ID"])
    server.refuses("Lock", {"name": b"key/a", "lease": lease}, NO_SPACE)
    swap = [{"request_put": {"key": b"key/a"}}, {"request_delete_range": {"key": _key(0)}}]
    server.accepts("Txn", {"success": swap})
    server.refuses("Txn", {"success": [COUNT] * 3}, Error(8, 250_000))
    _put_keys(server, range(1, 31_000))
    server.accepts("Range", EVERYTHING | {"revision": start, "limit": 1})
    _put_keys(server, range(1, 200))
    _check_compacted(server, start)
    _check_reserve(server)


def _check_reserve(server: Server) -> None:
    server.accepts("Put", {"key": b"small/a"})
    server.call("DeleteRange", {"key": b"small/a"})


def keyspaces(server: Server) -> None:
    """It needs a server with authentication, where each credential selects a keyspace."""
    server.accepts("Put", {"key": b"a"})
    for number in range(2, 66):
        token = server.cluster.new_token(f"token{number}", "app-admin", f"space{number}")
        server.log_in(token)
        if number <= 64:
            server.accepts("Put", {"key": b"a"})
            usable = token
    server.refuses("Put", {"key": b"a"}, NO_SPACE)
    server.accepts("Range", EVERYTHING)
    server.log_in(usable)


def range_watches(server: Server) -> None:
    create = {"create_request": EVERYTHING}
    with contextlib.closing(server.transports["grpc"].open("Watch", [create] * 10_001)) as stream:
        *created, refused = (_receive(stream) for _ in range(10_001))
        assert all(response["created"] and "canceled" not in response for response in created)
        # The stream stays open for its other watches.
        assert refused["cancel_reason"] == f"etcdserver: {OVERLOADED.text}", refused
        for protocol in server.transports:
            OVERLOADED.check(server.watch(protocol, EVERYTHING, 1)[0], protocol)
            assert "canceled" not in server.watch(protocol, {"key": b"a"}, 1)[0]
        server.call("Put", {"key": b"a"})
        notified = {_receive(stream).get("watch_id", "0") for _ in created}
        assert len(notified) == len(created)
    until("room for a watch", lambda: "code" not in server.watch("json", EVERYTHING, 1)[0])


def burst(server: Server) -> None:
    """Small messages pile up while the server is paused. They must not end the connection."""
    creates = [{"create_request": {"key": b"a"}}] * 6_000
    with contextlib.closing(server.transports["grpc"].open("Watch", creates[:1])) as stream:
        assert _receive(stream)["created"]
        with server.paused():
            for create in creates:
                stream.send(create)
            # This is the length of the pause. The client sends in the background.
            time.sleep(3)
        assert all(_receive(stream)["created"] for _ in creates)


def scans(server: Server) -> None:
    """Many writes read ranges at once. A keep-alive or a lock must not wait for all of them."""
    _put_keys(server, range(2_000))
    lease = {"ID": int(server.call("LeaseGrant", {"TTL": 600})["ID"])}
    put = {"request_put": {"key": b"a"}}
    queue = {"request_range": {"key": b"a", "range_end": b"b"}}
    # Like Go's Mutex, it reads the queue on both sides.
    lock = {"compare": [{"key": b"a"}], "success": [put, queue], "failure": [put, queue]}
    large = {"success": [put, *[COUNT] * 60]}
    rounds = 0
    with ThreadPoolExecutor(48) as writers:
        writes = [writers.submit(server.call, "Txn", large) for _ in range(192)]
        while not all(it.done() for it in writes):
            stream = server.transports["grpc"].open("LeaseKeepAlive", [lease])
            with contextlib.closing(stream):
                assert int(_receive(stream)["TTL"]) > 0
            server.call("Txn", lock)
            rounds += 1
    assert all(it.result()["succeeded"] for it in writes)
    print(f"{rounds} keep-alives and locks during {len(writes)} writes")
    assert rounds >= len(writes) / 8


def _receive(stream: Stream) -> Json:
    response = stream.receive(PATIENCE)
    assert response is not None and "code" not in response, f"the stream has ended: {response}"
    return response


def _key(number: int) -> bytes:
    return b"key/%06d" % number


def _put_keys(server: Server, numbers: range) -> None:
    puts = ({"request_put": {"key": _key(number)}} for number in numbers)
    while batch := list(itertools.islice(puts, 128)):
        server.call("Txn", {"success": batch})


def _check_refused_write(server: Server, reads: list[Json], error: Error) -> None:
    """A write whose reads exceed a limit must not take effect."""
    revision = server.revision()
    server.refuses("Txn", {"success": [{"request_put": {"key": b"a"}}, *reads]}, error)
    assert server.revision() == revision


def _check_compacted(server: Server, revision: int) -> None:
    server.refuses("Range", EVERYTHING | {"revision": revision}, COMPACTED)
    for protocol in server.transports:
        created, canceled = server.watch(protocol, EVERYTHING | {"start_revision": revision}, 2)
        assert created["created"] and canceled["canceled"], (created, canceled)
        first = int(canceled["compact_revision"])
        assert first > revision
        server.call("Range", {"key": b"a", "revision": first}, protocol)
        server.refuses_over(protocol, "Range", {"key": b"a", "revision": first - 1}, COMPACTED)
