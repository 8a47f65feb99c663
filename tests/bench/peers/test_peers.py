"""Runs the jobs of examples/ with Tenure, etcd3, kazoo and redis-py on real servers, and checks
the two tables about them in docs/reference/comparison.md."""

import ast
import contextlib
import itertools
import time
from pathlib import Path

import pytest
from rig import ROOT, Starting, run, until
from system.examples.counter import Counter
from system.examples.fleet import Event, Fleet

from . import stores

pytestmark = pytest.mark.workers(6)

ENVIRONMENT = ROOT / "target/venv-peers"
LIBRARIES = {
    "Tenure": (stores.tenure, ROOT / "examples/python"),
    "etcd3": (stores.etcd, ROOT / "tests/bench/peers/with_etcd3"),
    "kazoo": (stores.zookeeper, ROOT / "tests/bench/peers/with_kazoo"),
    "redis-py": (stores.redis, ROOT / "tests/bench/peers/with_redis"),
}
#: The title of each job, and its number of workers.
JOBS = {
    "election": ("election", 3),
    "counter_unfenced": ("critical section, lock alone", 3),
    "counter": ("critical section, fenced", 3),
    "nightly": ("once a night", 3),
    "shards": ("20 shards on 5 workers", 5),
    "semaphore": ("at most 3 at a time", 5),
}
#: Tenure's lock always comes with a token.
ABSENT = ("Tenure", "counter_unfenced")
CASES = [case for case in itertools.product(LIBRARIES, JOBS) if case != ABSENT]
STOP_SECONDS = 12
WATCH_SECONDS = 5


def lines_of_code(program: Path) -> int:
    """Counts all lines except blank ones, comments, docstrings and calls of `print`."""
    source = program.read_text()
    lines = dict(enumerate(source.splitlines(), start=1))
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Expr) and ast.unparse(node).startswith(("print(", "'", '"')):
            lines |= dict.fromkeys(range(node.lineno, (node.end_lineno or 0) + 1), "")
    return sum(line.strip()[:1] not in ("", "#") for line in lines.values())


def late_steps(fleet: Fleet, step: Event, resumed_at: int) -> int:
    """Counts the steps that a resumed worker took on a lease before it acquired that again."""
    own = fleet.events(resumed_at, holder=step.holder)
    # Kazoo's partitioner acquires all its shards at once, under the name of the pool.
    related = [event for event in own if event.lease in (step.lease, step.lease.split("/")[0])]
    late = itertools.takewhile(lambda e: (e.action, e.token) == ("works", step.token), related)
    return len(list(late))


def observe(job: str, fleet: Fleet, database: Counter | None) -> str:
    """Stops a holder for longer than its lease, resumes it, and describes the result."""
    if job == "shards":
        until("20 shards", lambda: len({e.lease for e in fleet.events(action="works")}) == 20)
    # A job of four steps must have some left, or it could not continue.
    step = fleet.stop_holder(
        lambda e: job != "semaphore" or len(fleet.events(holder=e.holder, action="works")) % 4 == 1
    )
    time.sleep(STOP_SECONDS)
    fleet.wait_for_successor(step)
    resumed_at = len(fleet.events())
    fleet.workers[step.holder].resume()
    time.sleep(WATCH_SECONDS)

    assert job == "nightly" or all(w.process.poll() is None for w in fleet.workers.values())
    if database and database.lost_updates():
        return "**updates lost**"
    if database:
        return "write rejected" if database.has_rejected(step.token) else "no late write"
    if job == "nightly" and (runs := len(fleet.events(action="finished"))) != 1:
        return f"**finished {runs} times**"
    return "stops" if late_steps(fleet, step, resumed_at) <= 1 else "**continues**"


def documented(library: str, job: str) -> list[str]:
    """The cells of both tables for this program."""
    page = (ROOT / "docs/reference/comparison.md").read_text()
    assert page.count(f"| job | {' | '.join(LIBRARIES)} |") == 2
    rows = [row for row in page.splitlines() if row.startswith(f"| {JOBS[job][0]} |")]
    return [row.split("|")[2 + list(LIBRARIES).index(library)].strip() for row in rows]


def install() -> None:
    run(ROOT / "tests/venv", ENVIRONMENT, Path(__file__).with_name("libraries.txt"))


@pytest.mark.prepare(call=install)
@pytest.mark.parametrize(("library", "job"), CASES)
def test_page_has_length_and_outcome(stack: contextlib.ExitStack, library: str, job: str) -> None:
    start_store, folder = LIBRARIES[library]
    program = folder / f"{job}.py"
    with Starting():
        database = Counter(stack) if job.startswith("counter") else None
        environment = start_store(stack) | ({"DATABASE_URL": database.url} if database else {})
        fleet = Fleet(stack, job, [f"{ENVIRONMENT}/bin/python", str(program)], environment)
        fleet.start(JOBS[job][1])
        fleet.wait_for_first_step()
    assert [observe(job, fleet, database), str(lines_of_code(program))] == documented(library, job)


def test_page_has_no_result_for_the_absent_program() -> None:
    assert documented(*ABSENT) == ["–", "–"]
