"""Tests clients against the rules in docs/internals/writing-a-client.md, with fake members."""

import re
import shlex

import pytest
from rig import ROOT
from rig.overlap import overlap

from .drivers import DRIVERS, SYNC_PATHS, Driver
from .rules import rig as rules


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if metafunc.function is not test_rule:
        return
    options = metafunc.config.option
    drivers = [driver for driver in DRIVERS if driver.name != "python-sync"] + SYNC_PATHS
    if options.driver:
        drivers = [Driver("client", shlex.split(options.driver), options.lacks)]
    cases = []
    for test in sorted(rules.TESTS, key=lambda test: test.rule):
        for driver in drivers:
            if test.needs not in driver.lacks:
                cases.append(driver.case(test, marks=[] if driver.name == "java" else None))
            elif options.driver:
                # For our own clients, ./test would take a skip for a fault of the machine.
                skip = pytest.mark.skip(reason=f"n/a: the client lacks {test.needs}")
                cases.append(driver.case(test, marks=[skip]))
    metafunc.parametrize(("driver", "test"), cases)


def test_each_rule_has_a_section_and_a_test() -> None:
    page = (ROOT / "docs/internals/writing-a-client.md").read_text()
    documented = {int(number) for number in re.findall(r"^### (\d+)\. ", page, re.MULTILINE)}
    assert documented == {test.rule for test in rules.TESTS}


@overlap(rules.RUNNING_MAX)
async def test_rule(driver: Driver, test: rules.Test) -> None:
    async with rules.start_rig(driver.command, test.members) as rig:
        await test.perform(rig)
        if driver in SYNC_PATHS:
            check_path(driver, "\n".join(rig.transcript))


def check_path(driver: Driver, transcript: str) -> None:
    """If a plain lock has reached a member, only python-short has used the caller's thread."""
    if re.search(r"'op': '(claim|acquire)'.* receives \1 ", transcript, re.DOTALL):
        assert ("driver logs short lock:" in transcript) == (driver.name == "python-short")
