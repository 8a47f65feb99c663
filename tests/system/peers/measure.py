"""Measures the tables in docs/reference/other-libraries.md, and fails if the page has other results."""

import ast
import contextlib
import itertools
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import stores
from fleet import Event, Fleet
from servers import ROOT, Postgres, wait_for

LIBRARIES = {
    "Tenure": (stores.tenure, ROOT / "examples/python"),
    "etcd3": (stores.etcd, ROOT / "tests/system/peers/with_etcd3"),
    "kazoo": (stores.zookeeper, ROOT / "tests/system/peers/with_kazoo"),
    "redis-py": (stores.redis, ROOT / "tests/system/peers/with_redis"),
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


def observe(program: Path, environment: dict[str, str], postgres: Postgres) -> str:
    """Stops a holder for longer than its lease, resumes it, and describes the result."""
    job = program.stem
    database = postgres.new_counter() if job.startswith("counter") else None
    environment = environment | ({"DATABASE_URL": database.url} if database else {})
    with contextlib.ExitStack() as stack:
        fleet = Fleet(stack, job, [sys.executable, str(program)], environment)
        try:
            fleet.start(JOBS[job][1])
            if job == "shards":
                wait_for(
                    "20 shards", lambda: len({e.lease for e in fleet.events(action="works")}) == 20
                )
            # A job of four steps must have some left, or it could not continue.
            step = fleet.stop_holder(
                lambda e: (
                    job != "semaphore"
                    or len(fleet.events(holder=e.holder, action="works")) % 4 == 1
                )
            )
            time.sleep(STOP_SECONDS)
            fleet.wait_for_successor(step)
        except TimeoutError as error:
            raise TimeoutError(f"{program}: {fleet.output()}") from error
        resumed_at = len(fleet.events())
        fleet.workers[step.holder].resume()
        time.sleep(WATCH_SECONDS)

        if job != "nightly" and any(w.process.poll() is not None for w in fleet.workers.values()):
            raise RuntimeError(f"{program} has exited: {fleet.output()}")
        if database and database.lost_updates():
            return "**updates lost**"
        if database:
            return "write rejected" if database.has_rejected(step.token) else "no late write"
        if job == "nightly" and (runs := len(fleet.events(action="finished"))) != 1:
            return f"**finished {runs} times**"
        return "stops" if late_steps(fleet, step, resumed_at) <= 1 else "**continues**"


def table(cell: Callable[[str, str], object]) -> str:
    rows = [f"| job | {' | '.join(LIBRARIES)} |", "|---" * (len(LIBRARIES) + 1) + "|"]
    for job, (title, _) in JOBS.items():
        cells = ["–" if (name, job) == ABSENT else str(cell(name, job)) for name in LIBRARIES]
        rows.append(f"| {title} | {' | '.join(cells)} |")
    return "\n".join(rows)


def main() -> None:
    results = {}
    with contextlib.ExitStack() as outer:
        postgres = Postgres(outer)
        for name, (start, folder) in LIBRARIES.items():
            print(f"running the jobs with {name}", file=sys.stderr)
            with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(JOBS)) as pool:
                environment = start(stack)
                for job in (job for job in JOBS if (name, job) != ABSENT):
                    results[name, job] = pool.submit(
                        observe, folder / f"{job}.py", environment, postgres
                    )
                    # Starting all workers at once would delay the first holders.
                    time.sleep(2)
    tables = [
        table(lambda name, job: lines_of_code(LIBRARIES[name][1] / f"{job}.py")),
        table(lambda name, job: results[name, job].result()),
    ]
    print(*tables, sep="\n\n")
    page = (ROOT / "docs/reference/other-libraries.md").read_text()
    if not all(text in page for text in tables):
        sys.exit("docs/reference/other-libraries.md has other results: put these tables there")


if __name__ == "__main__":
    main()
