"""Decides whether each series is level in the second half of a soak.

Snapshots make memory and disk rise and fall. So the judge compares the medians of the third and
the fourth quarter, each of which spans several snapshots.
"""

from dataclasses import dataclass
from statistics import median_low

from .samples import Sample

MIB = 1 << 20
#: By how much each resource may rise from one quarter to the next.
RISE_MAX = {
    # In a soak of two hours, this is 0.1 MiB a minute.
    "memory": 3 * MIB,
    "descriptors": 2,
    "threads": 2,
    "connections": 2,
    # The log changes by whole segments. A quarter writes more than three of them.
    "log": 64 * MIB,
    "other_files": 1 * MIB,
    # The size varies with the times of the vacuums.
    "tables": 16 * MIB,
}


@dataclass(frozen=True)
class Trend:
    series: str
    third_quarter: int
    fourth_quarter: int

    @property
    def is_level(self) -> bool:
        return self.fourth_quarter - self.third_quarter <= RISE_MAX[self.series.partition(".")[2]]

    def __str__(self) -> str:
        verdict = "level" if self.is_level else "RISES"
        return f"{self.series:22} {self.third_quarter:13,} {self.fourth_quarter:13,}  {verdict}"


def trends(samples: list[Sample]) -> list[Trend]:
    quarter = len(samples) // 4
    assert quarter > 0, f"{len(samples)} samples are too few to judge"
    third = samples[-2 * quarter : -quarter]
    fourth = samples[-quarter:]
    return [Trend(series, median(third, series), median(fourth, series)) for series in samples[0]]


def median(samples: list[Sample], series: str) -> int:
    return median_low(sample[series] for sample in samples)
