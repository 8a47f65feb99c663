"""Runs three replicas of each example `service` through faults, with one leader at a time."""

import argparse
import contextlib
import os
import re
import subprocess
import sys
import traceback
from dataclasses import dataclass, field
from pathlib import Path

from cluster import NAMESPACE, Cluster
from credentials import Token
from faults import FAULTS, LEASE, Fault, Service, sigterm
from judge import Overlap, SlowHandover, StaleToken
from replicas import Replicas
from rotation import run_rotations
from servers import ROOT

EXAMPLES = ROOT / "examples"
#: The source and the command of each language.
PROGRAMS = {
    "python": ("python/service.py", [sys.executable, f"{EXAMPLES}/python/service.py"]),
    "go": ("go/service/main.go", [f"{ROOT}/target/go/bin/service"]),
    "node": ("node/service.ts", ["node", f"{EXAMPLES}/node/build/service.js"]),
    "rust": ("rust/service.rs", [f"{Path(os.environ['TENURE_BIN']).parent}/examples/service"]),
}
WORK = """
trap 'echo stopped with token $TENURE_TOKEN; exit' TERM
echo leads with token $TENURE_TOKEN
while :; do sleep 1 & wait; done
"""
#: `tenure run` exits after one term, so it goes only through the rotations.
RUN = [os.environ["TENURE_BIN"], "run", LEASE, "--ttl=5s", "--", "sh", "-c", WORK]
LINES_MAX = 25
NOT_COUNTED = re.compile(
    r"""
      ^\s* (//|\#[ ]) .*                       # a comment
    | ^\s* \"{3} (?s:.*?) \"{3}                # a docstring
    | ^import [ ] \( [^)]* \)                  # Go's imports
    | ^(use|import) [ ] [^;\n]* \{ [^;]* ;     # an import with braces, which can span lines
    | ^(use|import|from) [ ] .*                # any other import
    """,
    re.MULTILINE | re.VERBOSE,
)
BUGS = {"overlap": Overlap, "token": StaleToken, "slow": SlowHandover}


@dataclass(frozen=True)
class Case:
    label: str
    command: list[str]
    faults: list[Fault] = field(default_factory=FAULTS.copy)
    #: The violation that the judge must find in a case with a planted bug.
    planted: type[AssertionError] | None = None


def is_short(language: str) -> bool:
    code = NOT_COUNTED.sub("", (EXAMPLES / PROGRAMS[language][0]).read_text())
    count = sum(bool(line.strip()) for line in code.splitlines())
    verdict = "ok" if count <= LINES_MAX else "FAILED"
    print(f"{verdict:6} {language:7} {count} lines; the limit is {LINES_MAX}", flush=True)
    return count <= LINES_MAX


def run(case: Case) -> bool:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack)
        variables = cluster.access() | Token(cluster, NAMESPACE).variables
        replicas = Replicas(stack, case.command, variables)
        try:
            for fault in case.faults:
                report = fault(Service(cluster, replicas))
                print(f"ok     {case.label:7} {fault.__name__}: {report}", flush=True)
            replicas.terms()
            problem = "the judge missed the planted bug" if case.planted else None
        except Exception as error:  # noqa: BLE001 (any exception fails only this case)
            problem = None if type(error) is case.planted else traceback.format_exc()
            if not problem:
                print(f"ok     {case.label:7} caught: {error}", flush=True)
        if problem:
            print(f"FAILED {case.label}", problem, replicas.output(), cluster.logs(), sep="\n")
        return problem is None


def main() -> None:
    parser = argparse.ArgumentParser(prog="tests/system/services/run", description=__doc__)
    commands = {language: command for language, (_, command) in PROGRAMS.items()} | {"run": RUN}
    labels = [*commands, "planted"]
    parser.add_argument("languages", nargs="*", default=labels, help=f"any of {', '.join(labels)}")
    chosen = parser.parse_args().languages
    if unknown := set(chosen) - set(labels):
        parser.error(f"unknown language {unknown.pop()}: use {', '.join(labels)}")
    for language in {"go", "node"} & set(chosen):
        subprocess.run([ROOT / "clients" / language / "run", "build"], check=True)

    faulty = [sys.executable, f"{ROOT}/tests/system/services/faulty.py"]
    cases = [Case(language, commands[language]) for language in PROGRAMS]
    cases += [Case("planted", [*faulty, bug], [sigterm], found) for bug, found in BUGS.items()]
    results = [is_short(language) for language in PROGRAMS if language in chosen]
    # One case at a time: the others would delay its handovers.
    results += [run(case) for case in cases if case.label in chosen]
    if rotated := {label: commands[label] for label in chosen if label in commands}:
        results += run_rotations(rotated)
    print(f"{sum(results)} passed, {results.count(False)} failed")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
