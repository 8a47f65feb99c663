"""The judge finds a slow leak of each resource, also beneath a sawtooth."""

import pytest

from .judge import MIB, RISE_MAX, trends

#: For each resource: the height of its sawtooth, and a leak for each minute.
SHAPES = {
    "memory": (10 * MIB, 0.3 * MIB),
    "descriptors": (3, 0.2),
    "threads": (3, 0.2),
    "connections": (3, 0.2),
    "log": (64 * MIB, 7 * MIB),
    "other_files": (1 * MIB, 0.1 * MIB),
    "tables": (20 * MIB, 1 * MIB),
}


@pytest.mark.parametrize("resource", RISE_MAX)
@pytest.mark.parametrize(("growth_minutes", "is_level"), [(0, True), (60, True), (120, False)])
def test_growth_must_end_in_the_first_half(
    resource: str, growth_minutes: int, is_level: bool
) -> None:
    height, leak = SHAPES[resource]
    values = [height * (at % 9) / 9 + leak * min(at, growth_minutes) for at in range(120)]
    (trend,) = trends([{f"member1.{resource}": int(value)} for value in values])
    assert trend.is_level == is_level
