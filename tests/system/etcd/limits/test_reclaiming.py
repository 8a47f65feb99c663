"""Watches and revisions of keyspaces that the leader reclaims after a minute."""

import contextlib

import pytest
from rig import Tenure, until

from ..transports import PATIENCE, Grpc, Login

#: Enough to start the reclaiming.
KEYSPACES = 50
KEY = {"key": b"k"}


@pytest.mark.slow
def test_open_watch_outlasts_its_keyspace(stack: contextlib.ExitStack) -> None:
    cluster = Tenure(stack, etcd=True, secure=True)
    address = cluster.members[0].etcd_address
    token = cluster.token_file.read_text().strip()
    operator = Grpc(stack, address, Login(cluster.ca, token))
    watches = {}
    deleted = {}
    for number in range(KEYSPACES):
        login = operator.call("Authenticate", {"name": f"keyspace=n{number}", "password": token})
        client = Grpc(stack, address, Login(cluster.ca, login["token"]))
        client.call("Put", KEY)
        deleted[client] = int(client.call("DeleteRange", KEY)["header"]["revision"])
        watches[client] = client.open("Watch", [{"create_request": KEY}])
        assert "created" in (watches[client].receive(PATIENCE) or {})

    def is_reclaimed(client: Grpc) -> bool:
        return int(client.call("Range", KEY)["header"]["revision"]) != deleted[client]

    client = until("a reclaimed keyspace", lambda: next(filter(is_reclaimed, deleted), None), 180)
    written = client.call("Put", KEY)["header"]["revision"]
    assert int(written) > deleted[client]
    [event] = (watches[client].receive(PATIENCE) or {})["events"]
    assert event["kv"]["mod_revision"] == written

    late = client.open("Watch", [{"create_request": KEY | {"start_revision": deleted[client]}}])
    assert "created" in (late.receive(PATIENCE) or {})
    assert "compact_revision" in (late.receive(PATIENCE) or {})
