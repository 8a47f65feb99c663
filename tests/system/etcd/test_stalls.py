"""Streams, locks and probes while a member stalls or stops. The cases `etcd` test etcd itself."""

import contextlib
import os
import re
import ssl
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import grpc
import pytest
from rig import Cluster, Member, Postgres, Process, Tenure, new_folder, request, until

from .clusters import Etcd, install_etcd, paused
from .transports import PATIENCE, Gateway, Grpc, Stream, Transport, to_protobuf
from .wire import METHODS, Json

pytestmark = pytest.mark.prepare(call=install_etcd)

NO_LEADER = {"code": 14, "message": "etcdserver: no leader"}
STOPPED = {"code": 14, "message": "etcdserver: server stopped"}
WATCH = {"create_request": {"key": b"k"}}
STALE_READ = {"key": b"k", "serializable": True}
#: Messages of gRPC's health service.
SERVING = b"\x08\x01"
SERVICE_UNKNOWN = b"\x08\x03"
OTHER_SERVICE = b"\x0a\x05other"


@pytest.fixture(params=["tenure", "etcd"])
def cluster(stack: contextlib.ExitStack, request: pytest.FixtureRequest) -> Cluster:
    return Etcd(stack, 3) if request.param == "etcd" else Tenure(stack, 3, etcd=True)


def cut_off(cluster: Cluster, member: Member) -> contextlib.AbstractContextManager[None]:
    """To the member, this is a stall of all its peer links."""
    return paused(*(other for other in cluster.members if other is not member))


def receive(stream: Stream) -> Json:
    message = stream.receive(PATIENCE)
    assert message is not None, "the stream is silent"
    return message


def watch(stack: contextlib.ExitStack, client: Transport) -> Stream:
    stream = client.open("Watch", [WATCH])
    stack.callback(stream.close)
    assert receive(stream).get("created")
    return stream


def write(client: Grpc, method: str, body: Json) -> None:
    """Repeats an idempotent write through an election."""
    until(method, lambda: client.call(method, body).get("code") != 14)


def contenders(client: Grpc) -> dict[int, int]:
    """The version of each key of the lock, by its lease."""
    found = client.call("Range", {"key": b"job/", "range_end": b"job0"})
    return {int(each["lease"]): int(each["version"]) for each in found.get("kvs", [])}


def lock(client: Grpc, lease: int) -> Future[Json]:
    """Returns once the call has written its key."""
    write(client, "LeaseGrant", {"ID": lease, "TTL": 600})
    version = contenders(client).get(lease, 0)
    result = ThreadPoolExecutor(1).submit(client.call, "Lock", {"name": b"job", "lease": lease})
    until("the lock's key", lambda: contenders(client).get(lease, 0) > version)
    return result


def test_cut_ends_only_calls_that_require_a_leader(
    stack: contextlib.ExitStack, cluster: Cluster
) -> None:
    member = cluster.follower()
    client = Grpc(stack, member.etcd_address)
    gateway = Gateway(stack, member.etcd_address)
    strict = Grpc(stack, member.etcd_address, requires_leader=True)
    lock(client, 1)
    waiting = lock(client, 2)
    observer = client.open("Observe", [{"name": b"job"}])
    assert receive(observer)["kv"]["lease"] == "1"
    watches = [watch(stack, client), watch(stack, gateway)]
    strict_watch = watch(stack, strict)

    with cut_off(cluster, member):
        assert receive(strict_watch) == NO_LEADER
        assert "header" in client.call("Range", STALE_READ)
        watches += [watch(stack, client), watch(stack, gateway)]
        assert strict.call("Range", STALE_READ) == NO_LEADER
        assert receive(strict.open("Watch", [WATCH])) == NO_LEADER

    member.wait_until_serving()
    write(client, "Put", {"key": b"k"})
    for stream in watches:
        assert "events" in receive(stream)
    assert not waiting.done()
    write(client, "Unlock", {"key": b"job/1"})
    assert "key" in waiting.result()
    assert receive(observer)["kv"]["lease"] == "2"


def test_short_stall_ends_only_keep_alives(stack: contextlib.ExitStack) -> None:
    cluster = Tenure(stack, 3, etcd=True)
    member = cluster.follower()
    strict = Grpc(stack, member.etcd_address, requires_leader=True)
    write(strict, "LeaseGrant", {"ID": 1, "TTL": 600})
    keep_alives = strict.open("LeaseKeepAlive", [{"ID": 1}])
    assert "TTL" in receive(keep_alives)
    stream = watch(stack, strict)
    with cut_off(cluster, member):
        assert receive(keep_alives) == STOPPED
        stream.send({"progress_request": {}})
        assert "header" in receive(stream)


def test_timeouts_in_a_pause_keep_the_connection(
    stack: contextlib.ExitStack, cluster: Cluster
) -> None:
    member = cluster.follower()
    client = Grpc(stack, member.etcd_address)
    stream = watch(stack, client)
    read: Any = client.channel.unary_unary(METHODS["Range"].path)
    with paused(member):
        calls = [read.future(to_protobuf("Range", STALE_READ), timeout=1) for _ in range(300)]
        assert calls[-1].code() == grpc.StatusCode.DEADLINE_EXCEEDED
    write(client, "Put", {"key": b"k"})
    assert "events" in receive(stream)


def test_member_without_a_leader_is_live_but_not_ready(
    stack: contextlib.ExitStack, cluster: Cluster
) -> None:
    member = cluster.follower()
    channel = Grpc(stack, member.etcd_address).channel
    check: Any = channel.unary_unary("/grpc.health.v1.Health/Check")
    follow: Any = channel.unary_stream("/grpc.health.v1.Health/Watch")

    def get(path: str) -> tuple[int, Any]:
        return request(member.etcd_address, "GET", path, seconds=PATIENCE)

    until("readiness", lambda: get("/readyz")[0] != 503)
    assert get("/readyz") == get("/readyz/linearizable_read") == (200, "ok\n")
    assert get("/readyz/other")[0] == 404
    with cut_off(cluster, member):
        readiness = ["/health", "/health?serializable=false", "/readyz"]
        with ThreadPoolExecutor() as pool:
            until("failures", lambda: all(status == 503 for status, _ in pool.map(get, readiness)))
        assert get("/health?serializable=true") == (200, {"health": "true", "reason": ""})
        assert get("/livez") == get("/readyz?exclude=linearizable_read") == (200, "ok\n")
        assert get("/livez?verbose") == (200, "[+]serializable_read ok\nok\n")
        assert "# TYPE " in get("/metrics")[1]
        assert check(b"", PATIENCE) == next(follow(b"", PATIENCE)) == SERVING
        assert check.future(OTHER_SERVICE, PATIENCE).code() == grpc.StatusCode.NOT_FOUND
        assert next(follow(OTHER_SERVICE, PATIENCE)) == SERVICE_UNKNOWN


def test_metrics_have_the_access_rules_of_the_client_port(stack: contextlib.ExitStack) -> None:
    cluster = Tenure(stack, etcd=True, secure=True)
    [member] = cluster.members
    tls = ssl.create_default_context(cafile=cluster.ca)
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    operator = {"authorization": f"Bearer {cluster.token_file.read_text().strip()}"}
    cases = [
        ({}, 401),
        ({"authorization": "Bearer wrong"}, 401),
        ({"authorization": f"Bearer {cluster.new_token('db', 'app-admin', 'etcd')}"}, 403),
        (operator | {"origin": "https://other.example"}, 403),
        (operator, 200),
    ]
    for headers, status in cases:
        for address in (member.address, member.etcd_address):
            assert request(address, "GET", "/metrics", headers=headers, tls=tls)[0] == status
    assert request(member.etcd_address, "GET", "/v1/status", headers=operator, tls=tls)[0] == 404
    assert request(member.etcd_address, "GET", "/livez", tls=tls)[0] == 200


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_stop_deletes_a_waiting_key_unless_a_retry_wrote_it(
    stack: contextlib.ExitStack, role: str
) -> None:
    cluster = Tenure(stack, 3, etcd=True)
    member = cluster.leader() if role == "leader" else cluster.follower()
    other = next(each for each in cluster.members if each is not member)
    here = Grpc(stack, member.etcd_address)
    elsewhere = Grpc(stack, other.etcd_address)
    _, abandoned, repeated = [lock(here, lease) for lease in (1, 2, 3)]
    retry = lock(elsewhere, 3)
    assert member.stop() == 0
    assert abandoned.result() == repeated.result() == STOPPED
    assert until("a leader", lambda: contenders(elsewhere)) == {1: 1, 3: 2}
    write(elsewhere, "Unlock", {"key": b"job/1"})
    assert "key" in retry.result()


def test_etcdctl_lock_waits_through_a_switchover(stack: contextlib.ExitStack) -> None:
    database = Postgres(stack)
    flags = ["--dev", f"--store={database.url}"]
    member = Member(stack, new_folder(stack), flags, etcd=True)
    member.restart()
    client = Grpc(stack, member.etcd_address)
    lock(client, 1)
    waiter = Process(stack, member.folder / "etcdctl.log")
    waiter.spawn(["etcdctl", f"--endpoints={member.etcd_address}", "lock", "--ttl=600", "job"])

    def is_watching(_: str) -> bool:
        return bool(re.search(r"^tenure_key_watches\S* 1$", member.ask("/metrics"), re.MULTILINE))

    waiter.wait_until(is_watching)
    one_key = watch(stack, client)
    all_keys = client.open("Watch", [{"create_request": {"key": b"a", "range_end": b"z"}}])
    assert receive(all_keys)["created"]
    database.switch_over()
    assert "compact_revision" in receive(all_keys)
    write(client, "Put", {"key": b"k"})
    assert "events" in receive(one_key)

    # etcdctl now resumes its watch at a revision from before the switchover.
    member.restart()
    waiter.wait_until(is_watching)
    write(client, "Unlock", {"key": b"job/1"})
    waiter.wait_until(lambda output: re.search("^job/", output, re.MULTILINE))


def test_grpc_starts_no_thread_in_a_fork(stack: contextlib.ExitStack) -> None:
    """The rig forks to start PostgreSQL as another user. Such a thread can crash before the exec."""
    watch(stack, Grpc(stack, Tenure(stack, etcd=True).leader().etcd_address))
    if (child := os.fork()) == 0:
        os._exit(len(os.listdir("/proc/self/task")))
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 1
