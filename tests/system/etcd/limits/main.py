"""Sends input at and past each limit of the etcd port, over gRPC and JSON, to a server under a
memory cap. Each refusal must come quickly and change nothing, and the server must go on serving."""

import argparse
import contextlib
import sys
import traceback
from collections.abc import Callable

import shapes
import stores
from capped import MEMORY_BYTES_MAX, Server

Case = Callable[[Server], None]

#: These share one server.
QUICK: list[Case] = [
    *(shapes.request_bytes, shapes.key_bytes, shapes.operations, shapes.nesting, shapes.ttl),
    *(shapes.numbers, stores.response_bytes, stores.visits),
]
#: Each of these gets a new server.
LONG: list[Case] = [
    *(stores.keyspace_bytes, stores.keyspace_keys, stores.keyspaces, stores.range_watches),
    *(stores.burst, stores.scans),
]


def run(cases: list[Case]) -> bool:
    with contextlib.ExitStack() as stack:
        server = Server(stack, secure=stores.keyspaces in cases)
        for case in cases:
            server.slowest = 0
            try:
                case(server)
                server.check_service()
            except Exception:  # noqa: BLE001 (the report needs the server's log)
                failure = (traceback.format_exc(), server.cluster.logs())
                print(f"FAILED limit {case.__name__}", *failure, sep="\n", flush=True)
                return False
            memory = f"{server.peak_megabytes()} of {MEMORY_BYTES_MAX >> 20} MiB"
            costs = f"slowest refusal {server.slowest:.2f} s of CPU, peak memory {memory}"
            print(f"ok     limit {case.__name__}: {costs}", flush=True)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(prog="tests/system/etcd/run limits", description=__doc__)
    known = {case.__name__: case for case in QUICK + LONG}
    parser.add_argument("cases", nargs="*", help=f"only these: {', '.join(known)}")
    parser.add_argument("--quick", action="store_true", help="only the limits on one request")
    options = parser.parse_args()
    if unknown := set(options.cases) - known.keys():
        parser.error(f"unknown case {unknown.pop()}: use {', '.join(known)}")
    groups = [[known[name]] for name in options.cases]
    groups = groups or [QUICK, *([case] for case in LONG if not options.quick)]
    results = [run(group) for group in groups]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
