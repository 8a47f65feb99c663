"""The revisions in the responses of lease calls."""

import contextlib
import functools
import itertools
from collections.abc import Iterator

import pytest
from rig import until

from .clusters import CLUSTERS, install_etcd
from .transports import PATIENCE, Gateway, Grpc, Transport
from .wire import Json

ROUNDS = 5
UNAVAILABLE = 14
CONTROL = pytest.param("control", marks=pytest.mark.prepare(call=install_etcd))


class UnavailableError(Exception):
    """A call has failed in an election, which a loaded machine can cause."""


def revision(client: Transport, method: str, request: Json) -> int:
    response = client.call(method, request)
    if response.get("code") == UNAVAILABLE:
        raise UnavailableError
    assert "code" not in response, response
    return int(response["header"]["revision"])


def grant_and_revoke(
    writer: Transport, client: Transport, leases: Iterator[int], has_key: bool
) -> bool:
    """Makes each call right after a write at another member. Returns whether all succeeded."""
    lease = next(leases)
    with contextlib.suppress(UnavailableError):
        written = revision(writer, "Put", {"key": b"other"})
        assert revision(client, "LeaseGrant", {"ID": lease, "TTL": 600}) == written
        written = revision(writer, "Put", {"key": b"k", "lease": lease if has_key else 0})
        assert revision(client, "LeaseRevoke", {"ID": lease}) == written + has_key
        return True
    return False


@pytest.mark.parametrize("kind", ["raft", "postgres", CONTROL])
def test_follower_reports_the_revision_of_the_call(stack: contextlib.ExitStack, kind: str) -> None:
    cluster = CLUSTERS[kind](stack)
    writer = Grpc(stack, cluster.leader().etcd_address)
    address = cluster.follower().etcd_address
    clients: list[Transport] = [Grpc(stack, address), Gateway(stack, address)]
    leases = itertools.count(1)
    for client, has_key, _ in itertools.product(clients, [True, False], range(ROUNDS)):
        until("a round", functools.partial(grant_and_revoke, writer, client, leases, has_key))


def test_keep_alive_reports_a_revision_from_before_the_revoke(stack: contextlib.ExitStack) -> None:
    client = Grpc(stack, CLUSTERS["single"](stack).leader().etcd_address)
    for lease in range(1, 21):
        revision(client, "LeaseGrant", {"ID": lease, "TTL": 600})
        revision(client, "Put", {"key": b"k", "lease": lease})
        stream = client.open("LeaseKeepAlive", [{"ID": lease}])
        stack.callback(stream.close)
        assert stream.receive(PATIENCE)
        # The second keep-alive waits for another command, and shares the revoke's log entry. The
        # read lets it arrive first.
        stream.send({"ID": lease})
        revision(client, "Range", {"key": b"k", "serializable": True})
        revoked = revision(client, "LeaseRevoke", {"ID": lease})
        response = stream.receive(PATIENCE)
        assert response is not None
        assert "TTL" not in response or int(response["header"]["revision"]) < revoked
