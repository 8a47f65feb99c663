"""Sends input at and past each limit of the etcd port, over gRPC and JSON, to a server under a
memory cap. Each refusal must come quickly and change nothing, and the server must go on serving."""

import contextlib
import os
from collections.abc import Callable

import pytest

from . import shapes, stores
from .capped import Server

Case = Callable[[Server], None]

SHORT: list[Case] = [
    *(shapes.request_bytes, shapes.key_bytes, shapes.operations, shapes.nesting, shapes.ttl),
    *(shapes.numbers, stores.response_bytes, stores.visits),
]
LONG: list[Case] = [
    *(stores.keyspace_bytes, stores.keyspace_keys, stores.keyspaces, stores.range_watches),
    *(stores.burst, stores.scans),
]


@pytest.mark.parametrize(
    "case",
    [pytest.param(case, marks=pytest.mark.workers(os.cpu_count())) for case in SHORT]
    + [pytest.param(case, marks=pytest.mark.slow) for case in LONG],
)
def test_limit_holds(stack: contextlib.ExitStack, case: Case) -> None:
    server = Server(stack, secure=case is stores.keyspaces)
    stack.callback(lambda: print(server.cluster.logs()))
    case(server)
    server.check_service()
    print(f"slowest refusal {server.slowest:.2f} s of CPU, peak {server.peak_megabytes()} MiB")
