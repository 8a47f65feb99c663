"""The options that `run` passes on, and the shared fixtures."""

import asyncio
import contextlib
from collections.abc import Iterator

import pytest

from .capabilities.trial import TESTS as ROWS
from .drivers import DRIVERS, EMPTY
from .planted import BUGS
from .rules.rig import OPT_IN
from .rules.rig import TESTS as RULES
from .servers import Servers

#: The parameter and its field by which each option selects.
SELECTORS = {
    "client": ("driver", "name"),
    "rule": ("test", "rule"),
    "row": ("test", "row"),
    "bug": ("bug", "name"),
}


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("conformance", "conformance (see tests/conformance/run --help)")
    group.addoption("--driver", metavar="COMMAND")
    for option, choices in {
        "--lacks": {test.needs for test in RULES if test.needs},
        "--has": OPT_IN,
        "--client": {driver.name for driver in [*DRIVERS, EMPTY]},
        "--rule": {str(test.rule) for test in RULES},
        "--row": {test.row for test in ROWS},
        "--bug": {bug.name for bug in BUGS},
    }.items():
        group.addoption(
            option, action="append", default=[], choices=sorted(choices), metavar="NAME"
        )


def pytest_make_parametrize_id(val: object) -> str | None:
    rule = f"{val.rule}-" if hasattr(val, "rule") else ""
    is_ours = type(val).__module__.startswith(f"{__package__}.")
    return f"{rule}{val.name}" if is_ours and hasattr(val, "name") else None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    def is_selected(item: pytest.Item, option: str) -> bool:
        parameter, field = SELECTORS[option]
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        value = getattr(parameters.get(parameter), field, None)
        return value is None or str(value) in config.getoption(option)

    for option in filter(config.getoption, SELECTORS):
        items[:] = [item for item in items if is_selected(item, option)]


@pytest.fixture(scope="module")
def starting() -> asyncio.Lock:
    """Drivers start one at a time, because a start needs much CPU time."""
    return asyncio.Lock()


@pytest.fixture(scope="module")
def starting_few() -> asyncio.Semaphore:
    """In the tests of the contract, two drivers start at a time."""
    return asyncio.Semaphore(2)


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with contextlib.ExitStack() as stack:
        yield Servers(stack)
