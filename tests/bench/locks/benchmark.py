"""Measures the calls that the guide teaches, beside their peers. No stage runs this file.

    tests/pytest tests/bench/locks/benchmark.py -s -q

Set TENURE_BIN to an optimized build. All servers sync every write.
`tenure-bench locks` has more cases.
"""

import contextlib
import json
import os
import subprocess
import time
from argparse import Namespace
from base64 import b64encode
from collections.abc import Callable
from dataclasses import replace
from itertools import batched
from pathlib import Path
from statistics import median
from subprocess import DEVNULL, PIPE

import psycopg
import pytest
from rig import TENURE_BIN, Postgres, Tenure, cpu_of, request, until
from rig.postgres import programs
from system.etcd.clusters import Etcd, install_etcd, post
from websockets.sync.client import connect

from .__main__ import measure, report
from .rounds import Load
from .servers import Placement, Servers, start_sidecars, start_tenure
from .workers import LANGUAGES, Case, Language, Worker

ROUNDS = int(os.environ.get("LOCKS_ROUNDS", "9"))
LEASES = int(os.environ.get("LOCKS_LEASES", "500000"))
#: The cycles of all workers until most of their code is compiled.
NODE_WARM_UP = 3_000
LOCKING = ("sync", "asyncio", "node", "go")


def languages(*names: str) -> pytest.MarkDecorator:
    marks = {name: pytest.mark.prepare(call=LANGUAGES[name].prepare) for name in names}
    return pytest.mark.parametrize("name", [pytest.param(it, marks=marks[it]) for it in names])


def taught(name: str) -> Language:
    """In Python, the guide teaches `service.lock`."""
    language = LANGUAGES[name]
    return replace(language, program=language.service or language.program, service=())


def compare(
    label: str, name: str, case: Case, members: int, peer: str, seconds: float = 0.4
) -> None:
    warm_up = NODE_WARM_UP // len(case.names) if name == "node" else 0
    options = Namespace(
        warm_up=warm_up, processes=0, baseline=[], peers=[peer], rounds=ROUNDS, seconds=seconds
    )
    print()
    report(f"{name}, {label}", 0, measure(taught(name), case, Placement(members=members), options))


@languages(*LOCKING)
def test_contended_lock(name: str) -> None:
    """The columns are those of `locks`. With two entries, one ends a grant and begins the next."""
    compare("8 callers", name, Case(["lock"] * 8, hold_ms=1), 3, "valkey")


@languages(*LOCKING)
def test_lone_lock(name: str) -> None:
    compare("alone", name, Case(["lock"]), 1, "valkey")


@languages("go")
def test_lone_lock_on_three_members(name: str) -> None:
    compare("alone, 3 members", name, Case(["lock"]), 3, "redlock")


@languages("sync")
def test_rare_locks(name: str) -> None:
    compare("2 locks a second", name, Case(["lock"], pause_ms=500), 1, "valkey", seconds=1.5)


def cycle_ms(stack: contextlib.ExitStack, name: str, servers: Servers, case: Case) -> float:
    load = Load(stack, LANGUAGES[name], servers, case)
    load.run_round(2)
    return median(load.run_round(0.2).mean_latency() for _ in range(ROUNDS)) * 1e3


@languages(*LOCKING, "command")
def test_pools(stack: contextlib.ExitStack, name: str) -> None:
    """The floor is a lock."""
    servers = start_tenure(stack, Placement())
    cases = {slots: Case([f"pool-{slots}"], slots=slots) for slots in (0, 7, 700)}
    lock, small, large = (cycle_ms(stack, name, servers, case) for case in cases.values())
    print(f"\n{name}: a lock takes {lock:.2f} ms, one of 7 slots {small:.2f}, of 700 {large:.2f}")


@languages(*LOCKING, "command")
@pytest.mark.parametrize("count", [1, 2, 20])
def test_sidecars(stack: contextlib.ExitStack, name: str, count: int) -> None:
    """The floor is two synced statements from Python."""
    database = Postgres(stack, flags=["--synchronous_commit=on"])
    ours = cycle_ms(stack, name, start_sidecars(stack, database, count), Case(["lock/a"]))
    with psycopg.connect(database.url, autocommit=True) as connection:
        connection.execute("CREATE TABLE locks (name text PRIMARY KEY)")
        began = time.perf_counter()
        for _ in range(500):
            connection.execute("INSERT INTO locks VALUES ('lock')")
            connection.execute("DELETE FROM locks WHERE name = 'lock'")
        floor = (time.perf_counter() - began) / 500 * 1e3
    print(f"\n{name}, {count} sidecars: a lock takes {ours:.2f} ms, two statements {floor:.2f}")


@languages("sync", "node", "java", "command", "go")
def test_sigterm_of_a_leader(stack: contextlib.ExitStack, name: str) -> None:
    servers = start_tenure(stack, Placement())

    def campaign() -> Worker:
        return Worker(stack, LANGUAGES[name], servers, "leader", Case([], role="leader"))

    def has_standby() -> bool:
        _, queue = request(servers.addresses[0], "GET", "/v1/queue?name=leader")
        return bool(queue["total"])

    leader = campaign()
    leader.read_line()
    delays = []
    for _ in range(ROUNDS):
        standby = campaign()
        until("a standby", has_standby)
        time.sleep(0.3)  # A standby is no recent waiter.
        began = time.perf_counter()
        leader.process.terminate()
        standby.read_line()
        delays.append(time.perf_counter() - began)
        leader.process.wait()
        leader = standby
    print(f"\n{name}: the standby works {median(delays) * 1e3:.1f} ms after the leader's SIGTERM")


@languages("go")
def test_idle_shards(stack: contextlib.ExitStack, name: str) -> None:
    case = Case([], slots=1_024, role="shards")
    worker = Worker(stack, LANGUAGES[name], start_tenure(stack, Placement()), "pool", case)
    for _ in range(case.slots):
        worker.read_line()
    time.sleep(6)  # The first extends start more timers.
    before = cpu_of(worker.process.pid)
    time.sleep(10)
    used = (cpu_of(worker.process.pid) - before) * 10
    print(f"\n{name}: {case.slots} idle shards use {used:.1f} % of a core")


@languages("java")
@pytest.mark.parametrize("tls", [True, False])
def test_first_lock(stack: contextlib.ExitStack, name: str, tls: bool) -> None:
    servers = start_tenure(stack, Placement(members=1, tls=tls))
    times = []
    for _ in range(ROUNDS):
        with contextlib.ExitStack() as one:
            times.append(Load(one, LANGUAGES[name], servers, Case(["lock"])).first_cycle_cpu())
    print(f"\n{name}, tls={tls}: the start and one lock take {median(times) * 1e3:.0f} ms of CPU")


def fill(cluster: Tenure, etcd: Etcd, database: Postgres) -> None:
    with connect(f"ws://{cluster.leader().address}/v1/session", proxy=None) as session:
        for numbers in batched(range(LEASES), 2_000):
            claim = {"holder": "host-1", "instance": "1", "seq": "1", "ttl_ms": 3_600_000}
            steps = [{"claim": claim | {"name": f"app/lease-{n:08}"}} for n in numbers]
            session.send(json.dumps({"id": 1, "call": {"bulk": steps}}))
            assert all("granted" in step for step in json.loads(session.recv())["reply"]["bulk"])
    value = b64encode(b"host-1").decode()
    for numbers in batched(range(LEASES), 128):
        keys = (b64encode(f"app/lease-{n:08}".encode()).decode() for n in numbers)
        puts = [{"request_put": {"key": key, "value": value}} for key in keys]
        assert post(etcd.members[0], "/v3/kv/txn", {"success": puts})
    database.query(
        "CREATE TABLE leases AS SELECT format('app/lease-%s', lpad(n::text, 8, '0')) AS name,"
        "'host-1' AS holder, n AS token, now() AS deadline "
        f"FROM generate_series(1, {LEASES}) AS n; ALTER TABLE leases ADD PRIMARY KEY (name)"
    )


@pytest.mark.prepare(call=install_etcd)
def test_large_table(stack: contextlib.ExitStack, tmp_path: Path) -> None:
    cluster, etcd = Tenure(stack, on_disk=True), Etcd(stack, on_disk=True)
    database = Postgres(stack)
    fill(cluster, etcd, database)
    ours = f"--endpoints={cluster.endpoints}"
    theirs = f"--endpoints={etcd.members[0].etcd_address}"

    def seconds(command: Callable[[int], list[str]]) -> float:
        times = []
        for number in range(3):
            began = time.perf_counter()
            subprocess.run(command(number), cwd=tmp_path, stdout=DEVNULL, stderr=PIPE, check=True)
            times.append(time.perf_counter() - began)
        return median(times)

    select = "SELECT * FROM leases ORDER BY name"
    tasks: dict[str, list[Callable[[int], list[str]]]] = {
        "list, beside psql": [
            lambda _: [TENURE_BIN, "list", ours],
            lambda _: [f"{programs()}/psql", "-XqAt", "-c", select, database.url],
        ],
        "backup, beside etcd": [
            lambda n: [TENURE_BIN, "backup", f"ours-{n}", ours],
            lambda n: ["etcdctl", "snapshot", "save", f"theirs-{n}", theirs],
        ],
        "restore, beside etcd": [
            lambda n: [TENURE_BIN, "restore", "ours-0", f"--data=our-data-{n}"],
            lambda n: ["etcdctl", "snapshot", "restore", "theirs-0", f"--data-dir=their-data-{n}"],
        ],
    }
    for task, commands in tasks.items():
        print(
            f"\n{LEASES} leases, {task}: {' s, '.join(f'{seconds(it):.2f}' for it in commands)} s"
        )
