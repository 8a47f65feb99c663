"""The option of test_cost.py."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--measure", action="store_true", help="run test_cost.py at its full size")
