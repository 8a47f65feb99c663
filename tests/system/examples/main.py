"""Runs the programs in examples/ against a real server and PostgreSQL, with faults."""

import argparse
import contextlib
import os
import subprocess
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from fleet import Fleet, MissedJob
from jobs import JOBS, LostUpdate, Overlap, Trial
from servers import ROOT, Postgres, Tenure

BINARIES = Path(os.environ["TENURE_BIN"]).parent
#: The command of each language. `{}` stands for the job.
COMMANDS = {
    "shell": [f"{ROOT}/examples/shell/{{}}.sh"],
    "python": [sys.executable, f"{ROOT}/examples/python/{{}}.py"],
    "node": ["node", f"{ROOT}/examples/node/build/{{}}.js"],
    "go": [f"{ROOT}/target/go/bin/{{}}"],
    "rust": [f"{BINARIES}/examples/{{}}"],
}
#: Cases mostly wait, so they overlap.
RUNNING_MAX = 9
NO_FENCE = """CREATE OR REPLACE FUNCTION tenure.fence(resource text, token bigint) RETURNS void
LANGUAGE sql AS ''"""


@dataclass(frozen=True)
class Case:
    label: str
    job: str
    command: list[str]
    #: The violation that the rig must find in a case with a planted bug.
    planted: type[AssertionError] | None = None


PLANTED = [
    Case(
        "planted",
        "election",
        [sys.executable, f"{ROOT}/tests/system/examples/careless.py"],
        Overlap,
    ),
    Case("planted", "counter", COMMANDS["python"], LostUpdate),
]


def run(case: Case, postgres: Postgres, attempts: int = 3) -> bool:
    with contextlib.ExitStack() as stack:
        tenure = Tenure(stack)
        environment = {
            "TENURE_ENDPOINTS": tenure.address,
            "PATH": f"{BINARIES}:{os.environ['PATH']}",
        }
        database = postgres.new_counter() if case.job == "counter" else None
        if database:
            environment["DATABASE_URL"] = database.url
            if case.planted:
                database.query(NO_FENCE)
        command = [word.replace("{}", case.job) for word in case.command]
        fleet = Fleet(stack, case.job, command, environment)
        try:
            JOBS[case.job](Trial(fleet, tenure, database, is_supervised=case.label == "shell"))
            problem = "the rig missed the planted bug" if case.planted else None
        except Exception as error:  # noqa: BLE001 (any exception fails only this test)
            if isinstance(error, MissedJob) and attempts > 1:
                print(f"repeat {case.label:7} {case.job}: it ended before the fault", flush=True)
                stack.close()
                return run(case, postgres, attempts - 1)
            problem = None if type(error) is case.planted else traceback.format_exc()
        verdict, details = ("FAILED", f"\n{problem}\n{fleet.output()}") if problem else ("ok", "")
        print(f"{verdict:6} {case.label:7} {case.job}{details}", flush=True)
        return problem is None


def main() -> None:
    parser = argparse.ArgumentParser(prog="tests/system/examples/run", description=__doc__)
    labels = [*COMMANDS, "planted"]
    parser.add_argument("languages", nargs="*", default=labels, help=f"any of {', '.join(labels)}")
    parser.add_argument("--job", nargs="+", choices=JOBS, default=JOBS)
    options = parser.parse_args()
    if unknown := set(options.languages) - set(labels):
        parser.error(f"unknown language {unknown.pop()}: use {', '.join(labels)}")
    cases = [Case(label, job, command) for job in JOBS for label, command in COMMANDS.items()]
    cases = [c for c in cases + PLANTED if c.label in options.languages and c.job in options.job]
    if not cases:
        parser.error("only election and counter have a planted bug")
    for language in {"go", "node"} & set(options.languages):
        subprocess.run([ROOT / "clients" / language / "run", "build"], check=True)

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(RUNNING_MAX) as pool:
        postgres = Postgres(stack)
        passed = sum(pool.map(lambda case: run(case, postgres), cases))
    print(f"{passed} passed, {len(cases) - passed} failed")
    sys.exit(0 if passed == len(cases) else 1)


if __name__ == "__main__":
    main()
