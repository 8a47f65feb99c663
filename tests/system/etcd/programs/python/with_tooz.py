"""Locks and joins groups with OpenStack's tooz, whose own thread keeps the leases alive."""

import contextlib
import os
import sys
import urllib.parse

import application as app
from tooz import coordination

USES_GRPC = "TOOZ_GRPC" in os.environ


def start() -> coordination.CoordinationDriver:
    options = {"timeout": app.CALL_SECONDS, "lock_timeout": app.TTL, "membership_timeout": app.TTL}
    # Neither driver can send a password.
    files = {"ca_cert": "ETCDCTL_CACERT", "cert_cert": "ETCDCTL_CERT", "cert_key": "ETCDCTL_KEY"}
    tls = {option: os.environ[name] for option, name in files.items() if app.CA}
    scheme = "etcd3" if USES_GRPC else f"etcd3+{app.ENDPOINT.scheme}"
    url = f"{scheme}://{app.ENDPOINT.netloc}?{urllib.parse.urlencode(options | tls)}"
    coordinator = coordination.get_coordinator(url, app.VALUE.encode())
    coordinator.start(start_heart=True)
    return coordinator


def list_members(coordinator: coordination.CoordinationDriver, group: bytes) -> None:
    """Joins the group, and prints its members for each line of input."""
    with contextlib.suppress(coordination.GroupAlreadyExist):
        coordinator.create_group(group).get()
    coordinator.join_group(group).get()
    while sys.stdin.readline():
        print(b" ".join(sorted(coordinator.get_members(group).get())).decode(), flush=True)


if app.RECIPE == "group":
    list_members(start(), app.NAME.encode())
else:
    lock = start().get_lock(app.NAME.encode())
    # The gateway's driver polls, and raises an exception if a limited wait ends.
    blocking = app.WAIT_SECONDS if USES_GRPC else True
    # tooz documents a number of seconds here, but its annotation has only bool.
    app.take_turns(lambda: lock.acquire(blocking=blocking), lock.release)  # type: ignore[arg-type]
