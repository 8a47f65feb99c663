"""Tests the clients against the table in docs/reference/clients.md, with real servers."""

import argparse
import asyncio
import contextlib
import re
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

from capabilities.names import SOURCES, Table, gaps, read_table
from capabilities.servers import Servers, start_servers
from capabilities.trial import TESTS, Subject, Test, Trial, Unsupported
from main import ROOT, build, own_drivers

from client import start_client

#: The longest test takes about 35 s. A test also waits for the start of other tests' drivers.
TIME_LIMIT_SECONDS = 180
STARTING_MAX = 2
#: If all tests started at once, calls would exceed their request timeout on a slow machine.
HEAD_START_SECONDS = 0.5
#: On a busy machine, the head start is this multiple of the server's response time. Otherwise the
#: running tests would pile up, and starve the server.
HEAD_START_RESPONSES = 15
#: A driver that supports nothing. Every test must fail with it.
EMPTY_DRIVER = ["sed", "-uE", r's/^(\{"id": [0-9]+).*/\1,"error":"unsupported"}/']
#: The type at the start of a call's name.
TYPE = re.compile(r"^\w+")


def faults_of(table: Table) -> Iterator[str]:
    tested = {test.row for test in TESTS}
    yield from gaps(table)
    yield from (f'the row "{title}" has no test' for title in table.keys() - tested)
    yield from (f'the tests of "{title}" have no row' for title in tested - table.keys())


def spoiled(table: Table) -> Iterator[tuple[str, Table]]:
    """Copies of the table with one planted fault each."""
    yield "a row without a test", table | {"teleport": table["lock"]}
    yield "a test without a row", {title: row for title, row in table.items() if title != "lock"}
    for column, language in enumerate(SOURCES):
        # Such as `Client.Lock`, and `Lease.Held`.
        lock, held = table["lock"][column].strip("`"), table["is held"][column].strip("`")
        for fault, cell in {
            "an empty cell": "",
            "a misspelled call": f"`{lock}x`",
            "a call of another type": f"`{re.sub(TYPE, re.findall(TYPE, lock)[0], held)}`",
            "an unknown option": f"`{lock}(teleport)`",
        }.items():
            cells = [*table["lock"][:column], cell, *table["lock"][column + 1 :]]
            yield f"{fault} for {language}", table | {"lock": cells}


def check_tables() -> bool:
    table = read_table((ROOT / "docs/reference/clients.md").read_text())
    kits = read_table((ROOT / "docs/guide/testing-programs.md").read_text())
    faults = [f"docs/reference/clients.md: {fault}" for fault in faults_of(table)]
    faults += [f"docs/guide/testing-programs.md: {fault}" for fault in gaps(kits)]
    if not faults:
        planted = dict(spoiled(table))
        missed = [fault for fault, copy in planted.items() if not any(faults_of(copy))]
        faults = [f"the check of the table missed {fault}" for fault in missed]
        print(
            f"{len(table)} rows; caught {len(planted) - len(missed)} of {len(planted)} planted faults"
        )
    for fault in faults:
        print(f"FAILED {fault}")
    return not faults


async def perform(test: Test, trial: Trial, seconds: int = TIME_LIMIT_SECONDS) -> None:
    """Runs a test. An `unsupported` ends it, even in a response that the test does not read."""
    body = asyncio.ensure_future(test.body(trial))
    endings: list[asyncio.Future[None] | asyncio.Future[str]] = [body, trial.unsupported]
    await asyncio.wait(endings, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
    body.cancel()
    try:
        await body
    except asyncio.CancelledError as error:
        raise TimeoutError(f"not finished after {seconds} s") from error
    finally:
        if trial.unsupported.done():
            raise Unsupported(trial.unsupported.result())


def new_trial(
    test: Test, subject: Subject, servers: Servers, stack: contextlib.AsyncExitStack
) -> Trial:
    return Trial(f"{subject.name}-{TESTS.index(test):02}", subject, servers, stack)


async def run_test(test: Test, subject: Subject, servers: Servers) -> bool:
    began = time.monotonic()
    async with contextlib.AsyncExitStack() as stack:
        trial = new_trial(test, subject, servers, stack)
        failure = None
        try:
            await perform(test, trial)
        except Exception as error:  # noqa: BLE001 (any exception fails only this test)
            failure = error
        if subject.command is EMPTY_DRIVER:
            if not isinstance(failure, Unsupported):
                print(f"FAILED {test.name} accepts a driver that supports nothing: {failure!r}")
            return isinstance(failure, Unsupported)
        title = f"{subject.name:11} {test.row}: {test.name} ({time.monotonic() - began:.0f} s)"
        if failure is None:
            print(f"ok     {title}", flush=True)
            return True
        # After a timeout, the cause shows the line at which the test was waiting.
        frames = traceback.extract_tb((failure.__cause__ or failure).__traceback__)
        place = traceback.format_list([frame for frame in frames if frame.name == test.name])
        print(f"FAILED {title}\n{''.join(place)}  {failure!r}", *trial.transcript(), sep="\n")
        return False


async def run_tests(tests: list[Test], subject: Subject, servers: Servers) -> list[bool]:
    """Starts each test when the previous one has finished, or is probably only waiting."""
    runs = []
    for test in tests:
        # A backlog of drivers that wait for their start would use up the tests' time limits.
        async with subject.starting:
            asked_at = time.monotonic()
        await servers.home.ask("hello")
        seconds = max(HEAD_START_SECONDS, HEAD_START_RESPONSES * (time.monotonic() - asked_at))
        runs.append(asyncio.create_task(run_test(test, subject, servers)))
        await asyncio.wait(runs[-1:], timeout=seconds)
    return await asyncio.gather(*runs)


async def run_all(commands: dict[str, list[str]], tests: list[Test]) -> bool:
    async with contextlib.AsyncExitStack() as stack:
        # In memory, so that a busy disk delays no call.
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        subjects, starting, log = [], asyncio.Semaphore(STARTING_MAX), list[str]()
        async with asyncio.timeout(TIME_LIMIT_SECONDS):
            servers = await start_servers(stack, folder)
            for name, command in commands.items():
                driver = start_client(command, [servers.home.endpoint], log.append)
                subjects.append(
                    Subject(name, command, await stack.enter_async_context(driver), starting)
                )
        runs = await asyncio.gather(*(run_tests(tests, subject, servers) for subject in subjects))
    results = [result for run in runs for result in run]
    if not all(results):
        print(*[line for line in log if line.startswith("driver logs")][-40:], sep="\n")
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return all(results)


def main() -> None:
    commands = {name: driver.command for name, driver in own_drivers().items()}
    commands["planted"] = EMPTY_DRIVER
    parser = argparse.ArgumentParser(prog="tests/conformance/run contract", description=__doc__)
    parser.add_argument("clients", nargs="*", help=f"any of {', '.join(commands)}; default: all")
    parser.add_argument("--row", nargs="+", help="test only the rows with these titles")
    options = parser.parse_args()
    if unknown := set(options.clients) - set(commands):
        parser.error(f"unknown client {unknown.pop()}: use {', '.join(commands)}")
    if unknown := set(options.row or ()) - {test.row for test in TESTS}:
        parser.error(f'there is no test of the row "{unknown.pop()}"')
    commands = {name: commands[name] for name in options.clients or commands}
    tests = [test for test in TESTS if not options.row or test.row in options.row]
    build(commands)
    results = [check_tables(), asyncio.run(run_all(commands, tests))]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
