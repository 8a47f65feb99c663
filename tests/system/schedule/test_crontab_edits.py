"""Three machines get each edit of a crontab in turn. Every time succeeds once."""

import contextlib

import pytest
from rig import until

from .crontab import Crontabs, line
from .fast_forward import MINUTE, NIGHT, FastForward, key_of

pytestmark = [pytest.mark.slow, pytest.mark.namespaces]


def job(name: str, cron: str, version: str = "old") -> str:
    return line(name, cron, f'echo "$TENURE_OCCURRENCE {version}" >>{name}')


def test_rolling_edits_neither_repeat_nor_lose_a_run(stack: contextlib.ExitStack) -> None:
    clock = FastForward(stack, due=NIGHT + MINUTE / 2)
    fleet = Crontabs(clock)
    each, even = "* * * * *", "*/2 * * * *"
    first = job("edited", each) + job("moved", even) + job("removed", each)
    second = job("edited", each, "new") + job("moved", each) + job("added", each)
    machines = [fleet.start(first) for _ in range(3)]

    def keys(name: str) -> list[str]:
        return [it.split()[0] for it in clock.lines(name)]

    def next_minute(*names: str) -> None:
        """These jobs must run at its start."""
        due = clock.now() // MINUTE * MINUTE + MINUTE
        clock.skip_to(due)
        until(f"{names} at {key_of(due)}", lambda: all(key_of(due) in keys(it) for it in names))

    next_minute("edited", "removed")
    for machine in machines[:2]:
        fleet.edit(machine, second)
        next_minute("edited", "moved", "removed", "added")
    fleet.edit(machines[2], second)
    next_minute("edited", "moved", "added")
    assert clock.lines("edited")[-1].endswith("new")
    for machine in machines:
        fleet.edit(machine, second + "* * * * oops\n", "stays in force")
    next_minute("edited", "moved", "added")
    for machine in machines:
        fleet.edit(machine, first)
        next_minute("edited", "removed")
    assert clock.lines("edited")[-1].endswith("old")

    until("the old schedule", lambda: clock.record("moved")["schedule"]["cron"] == even)
    for name in ("edited", "moved", "removed", "added"):
        assert len(set(keys(name))) == len(keys(name)), f"{name} has run twice: {keys(name)}"
    clock.skip_to(clock.now() + 10 * MINUTE)
    assert clock.record("added")["schedule"]["overdue"]
