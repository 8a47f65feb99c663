"""Runs scheduled jobs on three machines, and judges them by what the jobs wrote."""

import argparse
import contextlib
import functools
import sys
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import date

from cluster import Cluster
from cron import run_crontab
from nights import BEFORE_THE_FIRST_NIGHT, NIGHTS, Night, overrun
from planted import BUGS, DAILY, Bug
from schedule import Journal, Schedule

#: Returns a summary of what it has shown.
Body = Callable[[contextlib.ExitStack, Cluster, Journal], str]


@dataclass(frozen=True)
class Case:
    label: str
    body: Body
    at_most_once: bool = False
    #: The violation that the judge must find in a case with a planted bug.
    planted: type[AssertionError] | None = None


def play(schedule: Schedule, nights: dict[Night, date]) -> str:
    with contextlib.closing(schedule):
        for night, day in nights.items():
            night(schedule, day)
            schedule.check()
        schedule.check_reports()
    occurrences, runs = {caller.due for caller in schedule.callers}, schedule.journal.runs()
    return (
        f"{len(occurrences)} occurrences, {len(schedule.callers)} callers, {len(runs)} runs, "
        f"{sum(run.code == 0 for run in runs)} successes"
    )


def scheduled(
    name: str, flags: list[str], nights: dict[Night, date], kind: type[Schedule] = Schedule
) -> Body:
    def body(_: contextlib.ExitStack, cluster: Cluster, journal: Journal) -> str:
        return play(kind(cluster, journal, name, flags, BEFORE_THE_FIRST_NIGHT), nights)

    return body


def faulty(bug: Bug) -> Case:
    body = scheduled(bug.name, bug.flags, {night: NIGHTS[night] for night in bug.nights}, bug.kind)
    return Case("planted", body, bug.at_most_once, bug.found)


#: The groups run concurrently, each on its own cluster.
GROUPS = [
    [Case("nights", scheduled("backup", DAILY, NIGHTS))],
    [Case("at-most-once", scheduled("invoices", DAILY, NIGHTS), at_most_once=True)],
    [
        Case("cron", run_crontab),
        Case(
            "overrun",
            scheduled("sync", ["--once-each=15s", "--timeout=5m"], {overrun: date(2024, 6, 1)}),
        ),
        *map(faulty, BUGS),
    ],
]


def run(cluster: Cluster, case: Case) -> bool:
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        journal = Journal(stack, case.at_most_once)
        try:
            summary, is_ok = case.body(stack, cluster, journal), case.planted is None
        except Exception as error:  # noqa: BLE001 (any exception fails only this case)
            is_ok = type(error) is case.planted
            summary = f"caught {error!r}" if is_ok else traceback.format_exc()
        title = f"{case.label:12} ({time.monotonic() - began:2.0f} s) {summary}"
        print(f"ok     {title}" if is_ok else f"FAILED {title}\n{journal.output()}", flush=True)
        return is_ok


def run_group(cases: list[Case]) -> list[bool]:
    with contextlib.ExitStack() as stack:
        return list(map(functools.partial(run, Cluster(stack)), cases))


def main() -> None:
    labels = list(dict.fromkeys(case.label for group in GROUPS for case in group))
    parser = argparse.ArgumentParser(prog="tests/system/schedule/run", description=__doc__)
    parser.add_argument("cases", nargs="*", default=labels, help=f"any of {', '.join(labels)}")
    chosen = parser.parse_args().cases
    if unknown := set(chosen) - set(labels):
        parser.error(f"unknown case {unknown.pop()}: use {', '.join(labels)}")
    groups = [[case for case in group if case.label in chosen] for group in GROUPS]
    with ThreadPoolExecutor(len(groups)) as threads:
        results = [ok for group in threads.map(run_group, filter(None, groups)) for ok in group]
    print(f"{sum(results)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
