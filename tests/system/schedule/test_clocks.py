"""Three starts after which a key from the caller's date skips a regular run. `--cron` skips none."""

import contextlib
import subprocess
import time
from datetime import datetime

import pytest
from rig import Tenure, attempt_tenure, run
from rig.environment import output_of

from .machines import faketime

pytestmark = [pytest.mark.slow, pytest.mark.namespaces]

NIGHTLY = ["--cron=0 22 * * *", "--zone=UTC"]


class Site:
    """A member and its callers, all in UTC. Each start also runs a control with `--once-for`."""

    def __init__(self, stack: contextlib.ExitStack, flags: list[str], key_format: str) -> None:
        [self._member] = Tenure(stack).members
        self._flags = flags
        self._key_format = key_format
        #: Whether the control ran at the latest start.
        self.has_control_run = False

    def start(self, now: str, days_ahead: int = 0) -> subprocess.CompletedProcess[str]:
        """Starts a job that prints its key. Only the caller's clock is ahead."""
        offset = datetime.fromisoformat(now).timestamp() - time.time()
        self._member.variables = clock(offset)
        self._member.restart()
        env = clock(offset + days_ahead * 86_400) | {"TENURE_ENDPOINTS": self._member.address}
        job = ["--", "sh", "-c", 'printf %s "$TENURE_OCCURRENCE"']
        key = run("date", f"+{self._key_format}", env=env).strip()
        control = attempt_tenure("run", "--once-for", key, "control", *job, env=env)
        self.has_control_run = bool(output_of(control))
        return attempt_tenure("run", *self._flags, "backup", *job, env=env)


def clock(offset: float) -> dict[str, str]:
    return faketime() | {"FAKETIME": f"{offset:+.3f}", "TZ": "UTC"}


def test_a_timer_that_catches_up_leaves_the_evening_alone(stack: contextlib.ExitStack) -> None:
    site = Site(stack, NIGHTLY, "%F")
    assert output_of(site.start("2024-06-01T22:00Z")) == "2024-06-01T22:00"
    spare = site.start("2024-06-02T08:10Z")
    assert output_of(spare) == ""
    assert "after its scheduled time" in spare.stderr
    assert output_of(site.start("2024-06-02T22:00Z")) == "2024-06-02T22:00"
    assert not site.has_control_run


def test_a_container_in_utc_gets_the_month_of_london(stack: contextlib.ExitStack) -> None:
    site = Site(stack, ["--cron=0 0 1 * *", "--zone=Europe/London"], "%Y-%m")
    assert output_of(site.start("2024-03-01T00:00Z")) == "2024-03-01T00:00"
    assert output_of(site.start("2024-03-31T23:00Z")) == "2024-04-01T00:00"
    assert not site.has_control_run


def test_a_clock_that_is_days_ahead_uses_no_key(stack: contextlib.ExitStack) -> None:
    site = Site(stack, NIGHTLY, "%F")
    wrong = site.start("2024-06-01T22:00Z", days_ahead=3)
    assert (wrong.returncode, wrong.stdout) == (2, "")
    assert "clock" in wrong.stderr
    assert output_of(site.start("2024-06-01T22:00Z")) == "2024-06-01T22:00"
    assert output_of(site.start("2024-06-04T22:00Z")) == "2024-06-04T22:00"
    assert not site.has_control_run
