"""Work that outlasts the close of its session keeps its lease, and releases it at its end."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from subprocess import PIPE

import pytest
from rig.overlap import overlap
from server import HERE

import tenure
from tenure import testing
from tenure.testing.firing import Firing

#: The 3 s of a close, the ttl of 4 s, and a margin.
WORK_SECONDS = 9

SCHEDULES = {"schedule": 143, "task-group": 0, "sync-schedule": 0}
#: The exit code of each mode of slow_work.py.
MODES = SCHEDULES | {
    "once": 143,
    "lead": 143,
    "lock": 143,
    "unclosed": 0,
    "closed-loop": 143,
    "sync-lead": 0,
    "sync-lock": 0,
    "sync-handler": 0,
}


@pytest.fixture(scope="module")
def server() -> Iterator[testing.Server]:
    with testing.Server() as started:
        yield started


@overlap()
@pytest.mark.parametrize("mode", MODES)
def test_lease_lasts_as_long_as_the_work(server: testing.Server, mode: str) -> None:
    command = [sys.executable, str(HERE / "slow_work.py"), mode]
    variables = os.environ | {"TENURE_ENDPOINTS": server.endpoint}
    with contextlib.ExitStack() as stack:
        program = subprocess.Popen(command, env=variables, stdin=PIPE, stdout=PIPE)
        stack.enter_context(program)
        stack.callback(program.kill)
        if mode in SCHEDULES:
            Firing(server._request, {"namespace": "default", "name": mode}, 60)._request_run()
        assert program.stdin is not None
        assert program.stdout is not None
        assert program.stdout.readline() == b"working\n"
        with pytest.raises(tenure.Refused, match="still_held"):
            server.session.wait(mode, timeout=WORK_SECONDS)
        program.stdin.close()
        assert program.wait(30) == MODES[mode]
        assert [one.end.why for one in server.session.history(mode)] == ["released"]
