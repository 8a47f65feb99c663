"""The options of the soak. Without `--minutes`, only the tests of its parts run."""

from pathlib import Path

import pytest
from rig import ROOT


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--minutes", type=int, help="run the soak, for this long")
    parser.addoption(
        "--samples", type=Path, default=ROOT / "target/soak", help="the folder for its samples"
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not config.getoption("minutes", None):
        items[:] = [item for item in items if item.name != "test_resources_are_level"]
