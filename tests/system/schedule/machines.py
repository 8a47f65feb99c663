"""Three machines, each with its own holder name, wall clock and order of endpoints.

libfaketime reads a machine's clock offset from a file at each call, so running processes see the
rig's jumps in time. It leaves the monotonic clocks alone: leases expire in real time.
"""

import json
import subprocess
import sys
import time
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

#: Daylight saving time begins and ends at midnight here, so a job that is due then is hit by both.
ZONE = ZoneInfo("America/Havana")
#: How far each machine's clock is ahead of true time, in seconds.
SKEWS = {"fast": 60, "exact": 0, "slow": -60}
MONOTONIC_CLOCKS = [time.CLOCK_MONOTONIC, time.CLOCK_MONOTONIC_RAW, time.CLOCK_BOOTTIME]


def faketime() -> dict[str, str]:
    """The variables that load libfaketime, and limit it to the wall clock."""
    libraries = list(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    assert libraries, "libfaketime is missing: install Debian's package faketime"
    limits = {"FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}
    return {"LD_PRELOAD": str(libraries[0]), "TZ": ZONE.key, **limits}


@dataclass(frozen=True)
class Machine:
    name: str
    skew: int
    clock_file: Path
    endpoints: list[str]

    @property
    def variables(self) -> dict[str, str]:
        return faketime() | {
            "FAKETIME_TIMESTAMP_FILE": str(self.clock_file),
            "FAKETIME_NO_CACHE": "1",
            "TENURE_HOLDER": self.name,
            "TENURE_ENDPOINTS": ",".join(self.endpoints),
        }


class Machines:
    def __init__(self, folder: Path, endpoints: list[str], start: datetime) -> None:
        #: In the order in which their clocks reach a given time.
        self.all = [
            Machine(name, skew, folder / f"{name}.clock", endpoints[n:] + endpoints[:n])
            for n, (name, skew) in enumerate(SKEWS.items())
        ]
        self._set_offset(start.timestamp() - time.time())
        self._check_clocks(self.all[0])

    def now(self, machine: Machine) -> float:
        return time.time() + self._offset + machine.skew

    def advance(self, machine: Machine, reading: datetime) -> None:
        """Lets time pass until the machine's clock shows `reading`, unless it is already later."""
        if reading.timestamp() > self.now(machine):
            self._set_offset(self._offset + reading.timestamp() - self.now(machine))

    def _set_offset(self, seconds: float) -> None:
        self._offset = seconds
        for machine in self.all:
            draft = machine.clock_file.with_suffix(".new")
            draft.write_text(f"{seconds + machine.skew:+.3f}\n")
            draft.replace(machine.clock_file)

    def _check_clocks(self, machine: Machine) -> None:
        """Fails unless a process on the machine gets the faked wall clock, and true other clocks."""

        def expected() -> list[float]:
            return [self.now(machine), *map(time.clock_gettime, MONOTONIC_CLOCKS)]

        clocks = [time.CLOCK_REALTIME, *MONOTONIC_CLOCKS]
        probe = [sys.executable, "-Sc", f"import time; print([*map(time.clock_gettime, {clocks})])"]
        before = expected()
        seen = json.loads(subprocess.check_output(probe, env=machine.variables))
        for low, reading, high in zip(before, seen, expected(), strict=True):
            assert low - 0.01 <= reading <= high + 0.01, f"libfaketime gives the clocks {seen}"
