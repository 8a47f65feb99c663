"""The drivers of the clients in this repository, and their builds."""

import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from rig import ROOT, TENURE_BIN, run
from rig.builds import BUILDS, JAVA

PRELOAD = ROOT / "target/conformance-clocks.so"


def build_preload() -> None:
    # The drivers of another run may have the old file mapped.
    staged = PRELOAD.with_suffix(f".{os.getpid()}")
    source = Path(__file__).with_name("clocks.c")
    run("cc", "-std=c23", "-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-o", staged, source)
    staged.replace(PRELOAD)


needs_preload = pytest.mark.prepare(call=build_preload)


@dataclass(frozen=True)
class Driver:
    name: str
    command: list[str]
    #: The optional features that the client does not have. Tests omit the steps that need them.
    lacks: Sequence[str] = ()
    marks: Sequence[pytest.MarkDecorator] = ()
    #: The CPU limit of its process, from the start.
    cores: float | None = None

    @property
    def language(self) -> str:
        return self.name.partition("-")[0]

    @property
    def prerequisites(self) -> list[pytest.MarkDecorator]:
        is_java = self.language == "java"
        return [needs_preload, *(JAVA.marks if is_java else BUILDS.get(self.name, []))]

    def case(self, *values: object, marks: Sequence[pytest.MarkDecorator] | None = None) -> Any:
        """This driver and `values` as a test's parameters. `marks` replace the driver's own."""
        marks = self.marks if marks is None else marks
        return pytest.param(self, *values, marks=[*self.prerequisites, *marks])


PYTHON = [sys.executable, f"{ROOT}/clients/python/tests/driver.py"]
JAVA_LACKS = [
    "all",
    "campaign",
    "direct-slot",
    "fork",
    "libc-boot-clock",
    "observe",
    "patience",
    "queue",
    "slot",
    "transfer",
    "watch",
]
DRIVERS = [
    Driver("rust", [f"{Path(TENURE_BIN).parent}/examples/conformance_driver"], ["fork"]),
    Driver("python", PYTHON),
    Driver("python-sync", [*PYTHON, "--sync"], marks=[pytest.mark.slow]),
    Driver("go", [f"{ROOT}/target/go/bin/driver"], ["fork", "libc-boot-clock", "libc-wall-clock"]),
    Driver("node", ["node", f"{ROOT}/clients/node/build/driver.js"], ["fork", "libc-boot-clock"]),
    Driver("java", JAVA.command, JAVA_LACKS, [pytest.mark.slow]),
]
#: Each worker of `cycles` is a virtual thread. Only the tests of load use that operation.
JAVA_VIRTUAL = Driver(
    "java-virtual", ["env", "DRIVER_THREADS=virtual", *JAVA.command], JAVA_LACKS, [pytest.mark.slow]
)
#: For the rules, these replace python-sync. Each forces its plain locks onto one path.
SYNC_PATHS = [
    Driver(name, ["env", f"DRIVER_PATH={path}", *PYTHON, "--sync"])
    for name, path in {"python-sync": "loop", "python-short": "short"}.items()
]
#: The command `tenure`. It speaks no driver protocol, and takes part only in the tests of secrets.
COMMAND = Driver("command", [TENURE_BIN])
#: A driver that supports nothing. Every test of the contract must fail with it.
EMPTY = Driver("planted", ["sed", "-uE", r's/^(\{"id": [0-9]+).*/\1,"error":"unsupported"}/'])
