"""The options of the tests of the etcd port."""

import pytest

from .programs.programs import LINEUPS


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--control", action="store_true", help="test etcd instead of Tenure")
    parser.addoption("--seed", type=int, default=0, help="differential: the seed of the calls")
    parser.addoption("--calls", type=int, help="differential: the calls of each run")
    parser.addoption("--lineup", action="append", choices=LINEUPS, help="programs: only these")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    items[:] = [item for item in items if ("[control" in item.name) == config.getoption("control")]
