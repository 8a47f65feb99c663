"""Tests clients against the rules in docs/internals/writing-a-client.md."""

import argparse
import asyncio
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import rules  # noqa: F401 (registers the tests)
from rig import TESTS, Test
from runner import Runner

ROOT = Path(__file__).resolve().parents[2]
FEATURES = sorted({test.needs for test in TESTS if test.needs})
#: Earlier drivers do not know these features, so `--driver` tests them only on request.
OPT_IN = ["close"]


@dataclass(frozen=True)
class Driver:
    command: list[str]
    #: The optional features that the client does not have. Their tests do not apply.
    lacks: list[str]


def own_drivers() -> dict[str, Driver]:
    rust = Path(os.environ["TENURE_BIN"]).parent / "examples/conformance_driver"
    python = [sys.executable, f"{ROOT}/clients/python/tests/driver.py"]
    return {
        "rust": Driver([str(rust)], ["fork"]),
        "python": Driver(python, []),
        "python-sync": Driver([*python, "--sync"], []),
        "go": Driver(
            [f"{ROOT}/target/go/bin/driver"], ["fork", "libc-boot-clock", "libc-wall-clock"]
        ),
        "node": Driver(
            ["node", f"{ROOT}/clients/node/build/driver.js"], ["fork", "libc-boot-clock"]
        ),
    }


def build(names: Iterable[str]) -> None:
    for name in {"go", "node"}.intersection(names):
        subprocess.run([ROOT / "clients" / name / "run", "build"], check=True)


def check_coverage() -> None:
    page = (ROOT / "docs/internals/writing-a-client.md").read_text()
    documented = {int(number) for number in re.findall(r"^### (\d+)\. ", page, re.MULTILINE)}
    if differences := documented ^ {test.rule for test in TESTS}:
        sys.exit(f"rules {sorted(differences)} lack a test, or a section in writing-a-client.md")


async def run_all(drivers: dict[str, Driver], tests: list[Test]) -> bool:
    runner = Runner()

    async def run_one(name: str, driver: Driver, test: Test) -> str:
        if test.needs in driver.lacks:
            verdict, details = "n/a", f" (the client lacks {test.needs})"
        elif failure := await runner.run(test, driver.command):
            verdict, details = "FAILED", f"\n{failure.report}"
        else:
            verdict, details = "ok", ""
        print(f"{verdict:6} {name:11} rule {test.rule:2} {test.name}{details}", flush=True)
        return verdict

    runs = [run_one(name, driver, test) for test in tests for name, driver in drivers.items()]
    count = (await asyncio.gather(*runs)).count
    print(f"{count('ok')} passed, {count('FAILED')} failed, {count('n/a')} do not apply")
    return count("FAILED") == 0


def main() -> None:
    drivers = own_drivers()
    parser = argparse.ArgumentParser(prog="tests/conformance/run", description=__doc__)
    parser.add_argument("clients", nargs="*", help=f"any of {', '.join(drivers)}; default: all")
    parser.add_argument("--driver", metavar="COMMAND", help="test the client behind this driver")
    parser.add_argument("--lacks", nargs="+", default=[], choices=FEATURES, help="with --driver")
    parser.add_argument("--has", nargs="+", default=[], choices=OPT_IN, help="with --driver")
    parser.add_argument("--rule", nargs="+", type=int, help="test only these rules")
    options = parser.parse_args()

    if unknown := set(options.clients) - set(drivers):
        parser.error(f"unknown client {unknown.pop()}: use {', '.join(drivers)}, or --driver")
    if options.driver:
        lacks = options.lacks + [feature for feature in OPT_IN if feature not in options.has]
        drivers = {"client": Driver(shlex.split(options.driver), lacks)}
    elif options.clients:
        drivers = {name: drivers[name] for name in options.clients}
    tests = [test for test in TESTS if not options.rule or test.rule in options.rule]
    if not tests:
        parser.error(f"there is no rule {options.rule[0]}")
    check_coverage()
    build(drivers)
    tests.sort(key=lambda test: test.rule)
    sys.exit(0 if asyncio.run(run_all(drivers, tests)) else 1)


if __name__ == "__main__":
    main()
