"""Measures a lock and its release through each of Tenure's libraries, beside the usual libraries
for etcd or Valkey in that language. Prints the medians of alternating rounds as a Markdown table.

    tenure-bench locks --languages go --cases one shared --at leader

languages   `sync` and `asyncio` are Python's, and also have a row for `service.lock`.
            `command` is `tenure run NAME -- true`.
            `java` uses TLS. It runs only if named, because each warm-up takes minutes.
cases       `one` client; eight clients on a `shared` name, or on their `own` names; one client
            on a `pool` of three slots, except in Java. Each client is a process.
            `threads`: one client with 32 workers on their own names, in go, java, rust and sync.
            `busy`: 8 such workers of sync beside a thread that computes. Its CPU time counts too.
peers       `etcd` has as many members as Tenure. `valkey` is one server, and `redlock` is three.
            `waitaof` is a primary with two replicas: each write waits for two of the three disks.
            Only Go and Rust have the last two. By default, they get the peers of Tenure's size.
servers     All of them sync every write in TMPDIR. Unless they are in PATH, etcd 3.5 is fetched
            from Debian 13, and valkey-server from conda-forge.
baselines   Each gets its own cluster and row. A program replaces the server and `tenure run`.
            A folder is a checkout, and replaces the client for Go, Node.js or Python.
columns     Latency, log entries and CPU time are those of one cycle. The servers' CPU time is
            the sum of all members. `round trips` is the mean latency divided by the added round
            trip. `ratio` is the rate of the row "Tenure" divided by this row's.

Tenure has no peer for a pool, or with --tls except in Java. With an added round trip, its only
peer is etcd. `waitaof` has no waiting call, so it is left out for a shared name.
"""

import argparse
import os
from pathlib import Path

from rig import TENURE_BIN

from .rounds import CASES
from .servers import PEERS
from .workers import LANGUAGES


def positive(text: str) -> int:
    if int(text) <= 0:
        raise ValueError(text)
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "tenure-bench locks", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    add = parser.add_argument
    quick = [name for name, each in LANGUAGES.items() if not each.warm_up]
    add("--languages", nargs="+", choices=[*LANGUAGES], default=quick)
    add("--cases", nargs="+", choices=[*CASES], default=[*CASES], help="default: all")
    add("--workers", type=positive, help="of the cases `threads` and `busy`")
    add("--sessions", type=positive, default=1, help="that Rust's workers share; default: 1")
    add(
        "--at",
        nargs="+",
        choices=["leader", "follower", "all"],
        default=["leader", "follower"],
        help="the members that a client is given; default: leader follower",
    )
    add(
        "--round-trips",
        nargs="+",
        type=int,
        default=[0, 10],
        help="ms between members; default: 0 10",
    )
    add("--members", type=int, choices=[1, 3], default=3, help="default: 3")
    add("--tls", action="store_true", help="gives Tenure's clients an access file")
    add("--peers", nargs="+", choices=[*PEERS, "none"])
    add("--baseline", nargs="+", type=Path, default=[], help="programs or checkouts")
    add("--processes", type=positive, default=0, help="idle processes to add to the machine")
    add("--no-build", action="store_true", help="uses the workers of the last run")
    add("--warm-up", type=int, help="cycles of each client; default: 60000 in Java")
    add("--rounds", type=positive, default=5, help="default: 5")
    add("--seconds", type=float, default=3, help="of each round; default: 3")
    options = parser.parse_args()
    if options.seconds <= 0 or min(options.round_trips) < 0:
        parser.error("--seconds must be above 0, and --round-trips at least 0")
    if not os.path.exists(TENURE_BIN):
        parser.error(f"{TENURE_BIN} is missing: run `cargo build --profile optimized`")
    for path in options.baseline:
        if not path.is_file() and not (path / "clients").is_dir():
            parser.error(f"{path} is neither a program nor a checkout")
        if path.is_dir() and {"command", "java", "rust"} & {*options.languages}:
            parser.error("a checkout is a baseline only for --languages go node sync asyncio")
    return options
