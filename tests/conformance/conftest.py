"""The options that `run` passes on, and the shared fixtures."""

import contextlib
from collections.abc import Iterator

import pytest
from rig.overlap import Loop

from .capabilities.trial import TESTS as ROWS
from .drivers import COMMAND, DRIVERS, EMPTY, JAVA_VIRTUAL, SYNC_PATHS, Driver
from .planted import BUGS
from .rules.rig import TESTS as RULES
from .servers import Servers

#: The parameter and its field by which each option selects. Tests without them stay selected.
SELECTORS = {
    "driver": ("driver", "name"),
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
        "--client": {
            driver.name for driver in [*DRIVERS, *SYNC_PATHS, JAVA_VIRTUAL, EMPTY, COMMAND]
        },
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
    def value_of(item: pytest.Item, option: str) -> str:
        parameter, field = SELECTORS[option]
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        return str(getattr(parameters.get(parameter), field, ""))

    for option in filter(config.getoption, SELECTORS):
        chosen = ["client"] if option == "driver" else config.getoption(option)
        items[:] = [item for item in items if value_of(item, option) in ("", *chosen)]
        if not any(value_of(item, option) for item in items):
            raise pytest.UsageError(f"--{option} matches none of these tests; nothing was run")


@pytest.fixture
def figures(driver: Driver, capsys: pytest.CaptureFixture[str]) -> Iterator[list[str]]:
    """Lines that are printed after the test, also if it has failed."""
    lines: list[str] = []
    yield lines
    with capsys.disabled():
        for line in lines:
            print(f"\n{driver.name}: {line}")


@pytest.fixture(scope="module")
def servers(loop: Loop) -> Iterator[Servers]:
    with contextlib.ExitStack() as stack:
        servers = Servers(stack)
        loop.run(servers.secured.keep_connections())
        yield servers
        loop.run(servers.secured.close())
