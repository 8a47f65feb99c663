"""A CronJob's pod is evicted after it has run for longer than `--catch-up`.

The cluster measures a run in real time, so the job has the shortest limit, and really outlasts it.
"""

import contextlib
import signal
import time

import pytest
from rig import TENURE_BIN, Process, until
from rig.overlap import overlap

from .fast_forward import MINUTE, FastForward, key_of
from .nightly import NAME, RECORD_KEY, wait_for_clock

RUN_SECONDS = 65

pytestmark = [
    pytest.mark.slow,
    pytest.mark.namespaces,
    pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=lambda it: it.name),
]


def start_pod(job: FastForward, line: str) -> Process:
    flags = [f"--cron={job.cron}", "--zone=UTC", "--catch-up=1m", "--ttl=5s", "--json"]
    return job.start([TENURE_BIN, "run", *flags, NAME, "--", "sh", "-c", line])


def evict_first_pod(job: FastForward, how: signal.Signals) -> None:
    pod = start_pod(job, f"{RECORD_KEY}; exec sleep 600")
    pod.wait_until(lambda _: job.lines("keys"))
    wait_for_clock(time.time() + RUN_SECONDS)
    assert pod.stop(how) != 0


def exit_code(pod: Process) -> int | None:
    until("the pod to exit", lambda: not pod.is_running)
    return pod.stop()


@overlap()
def test_replacement_does_the_work(how: signal.Signals) -> None:
    with contextlib.ExitStack() as stack:
        job = FastForward(stack)
        evict_first_pod(job, how)
        code = exit_code(start_pod(job, RECORD_KEY))
        assert (code, job.lines("keys")) == (0, [key_of(job.due)] * 2)
        assert job.states()[-1] == "succeeded"


@overlap()
def test_replacement_that_is_too_late_fails(how: signal.Signals) -> None:
    with contextlib.ExitStack() as stack:
        job = FastForward(stack)
        evict_first_pod(job, how)
        until("the end of the attempt", lambda: job.states() != ["running"])
        job.skip_to(job.now() + 2 * MINUTE)
        pod = start_pod(job, RECORD_KEY)
        assert (exit_code(pod), job.lines("keys")) == (1, [key_of(job.due)])
        assert '"out_of_attempts"' in pod.log.read_text()
