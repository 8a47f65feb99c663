"""Shows that every test can fail. A faulty driver that does not even start is not a catch."""

import asyncio
import contextlib
from collections.abc import Iterator

import pytest
from rig import Starting, new_folder
from rig.overlap import overlap

from .capabilities import trial as rows
from .client import start_client
from .drivers import Driver, needs_preload
from .planted import BUGS, CLIENT, Bug
from .rules import rig as rules
from .schedules import fleet as scenarios
from .servers import Servers

RULE_CASES = [(bug, test) for bug in BUGS for test in rules.TESTS if test.name in bug.caught_by]
ROW_CASES = [(bug, test) for bug in BUGS for test in rows.TESTS if test.name in bug.caught_by]
SCHEDULE_CASES = [
    (bug, test) for bug in BUGS for test in scenarios.TESTS if test.name in bug.caught_by
]


@contextlib.contextmanager
def planted(bug: Bug) -> Iterator[list[str]]:
    with contextlib.ExitStack() as stack:
        yield bug.plant(new_folder(stack, in_memory=True))


def test_edits_match_the_client() -> None:
    stale = [
        (bug.name, old)
        for bug in BUGS
        for file, old, _ in bug.edits
        if old not in (CLIENT / "tenure" / file).read_text()
    ]
    assert not stale


def test_bugs_name_real_tests_and_all_tests_of_rules() -> None:
    named = {name for bug in BUGS for name in bug.caught_by}
    others = {test.name for test in rows.TESTS} | {test.name for test in scenarios.TESTS}
    assert named - others == {test.name for test in rules.TESTS}


@pytest.mark.search
@needs_preload
@overlap(rules.RUNNING_MAX)
@pytest.mark.parametrize(("bug", "test"), RULE_CASES)
async def test_rule_catches(bug: Bug, test: rules.Test) -> None:
    with planted(bug) as command:
        async with rules.start_rig(command, test.members) as rig:
            with pytest.raises(Exception):  # noqa: B017 (any exception fails a test of a rule)
                await test.perform(rig)


@pytest.mark.search
@needs_preload
@overlap()
@pytest.mark.parametrize(("bug", "test"), ROW_CASES)
async def test_row_catches(bug: Bug, test: rows.Test, servers: Servers) -> None:
    async with contextlib.AsyncExitStack() as stack:
        command = stack.enter_context(planted(bug))
        async with Starting():
            started = start_client(command, [servers.home.endpoint], lambda _: None)
            client = await stack.enter_async_context(started)
        subject = rows.Subject(bug.name, command, client)
        async with test.trial(subject, servers) as trial:
            with pytest.raises((AssertionError, TimeoutError)):
                await test.perform(trial, rules.TIME_LIMIT_SECONDS)


@pytest.mark.search
@needs_preload
@overlap(scenarios.RUNNING_MAX)
@pytest.mark.parametrize(("bug", "test"), SCHEDULE_CASES)
async def test_schedule_catches(bug: Bug, test: scenarios.Test) -> None:
    with planted(bug) as command:
        async with test.fleet(Driver(bug.name, command)) as fleet:
            with pytest.raises((AssertionError, TimeoutError)):
                await asyncio.wait_for(test.body(fleet), scenarios.TIME_LIMIT_SECONDS)
