"""The pytest plugin: the markers of tests/pytest.ini, the record of skips, and a fixture."""

import contextlib
import functools
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from .environment import SHELL


@pytest.fixture
def stack() -> Iterator[contextlib.ExitStack]:
    """Ends the test's servers."""
    with contextlib.ExitStack() as stack:
        yield stack


@functools.cache
def has_root() -> bool:
    probe = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "true"]
    return os.getuid() == 0 and not subprocess.call(probe, stderr=subprocess.DEVNULL)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--batch", help="set by tests/pytest: a file of the tests to run")


def pytest_itemcollected(item: pytest.Item) -> None:
    if any(map(item.get_closest_marker, ("exclusive", "search", "packaging"))):
        item.add_marker("slow")
    if item.get_closest_marker("namespaces"):
        item.add_marker("root")
    if item.get_closest_marker("root") and not has_root():
        item.add_marker(pytest.mark.skip(reason="needs root and namespaces"))


# This runs before xdist appends the groups to the IDs.
@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Iterator[None]:
    if batch := config.getoption("batch"):
        chosen = set(Path(batch).read_text().splitlines())
        items[:] = [item for item in items if item.nodeid in chosen]
        assert len(items) == len(chosen), "the tests' IDs differ between two collections"
    yield


def pytest_runtest_logreport(report: pytest.TestReport | pytest.CollectReport) -> None:
    # A worker does not inherit the variable, so only the controller writes.
    if report.skipped and (path := SHELL.get("TENURE_SKIPPED")):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else "expected to fail"
        with open(path, "a") as file:
            print(f"{report.nodeid}: {reason.removeprefix('Skipped: ')}", file=file)


pytest_collectreport = pytest_runtest_logreport
