"""Runs the programs in examples/ against a real server and PostgreSQL, with faults."""

import contextlib
import os
import sys
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN, Tenure
from rig.builds import BUILDS

from .counter import Counter
from .fleet import Fleet
from .jobs import JOBS, LostUpdate, Overlap, Trial

pytestmark = [pytest.mark.slow, pytest.mark.workers(9)]

BINARIES = Path(TENURE_BIN).parent
#: The command of each language. `{}` stands for the job.
COMMANDS = {
    "shell": [f"{ROOT}/examples/shell/{{}}.sh"],
    "python": [sys.executable, f"{ROOT}/examples/python/{{}}.py"],
    "node": ["node", f"{ROOT}/examples/node/build/{{}}.js"],
    "go": [f"{ROOT}/target/go/bin/{{}}"],
    "rust": [f"{BINARIES}/examples/{{}}"],
}
CARELESS = [sys.executable, f"{ROOT}/tests/system/examples/careless.py"]
NO_FENCE = """CREATE OR REPLACE FUNCTION tenure.fence(resource text, token bigint) RETURNS void
LANGUAGE sql AS ''"""


def new_trial(stack: contextlib.ExitStack, job: str, program: list[str]) -> Trial:
    [member] = Tenure(stack).members
    database = Counter(stack) if job == "counter" else None
    environment = {"TENURE_ENDPOINTS": member.address, "PATH": f"{BINARIES}:{os.environ['PATH']}"}
    if database:
        environment["DATABASE_URL"] = database.url
    command = [word.replace("{}", job) for word in program]
    fleet = Fleet(stack, job, command, environment)
    return Trial(fleet, member, database, is_supervised=program is COMMANDS["shell"])


@pytest.mark.parametrize(
    "language", [pytest.param(each, marks=BUILDS.get(each, [])) for each in COMMANDS]
)
@pytest.mark.parametrize("job", JOBS)
def test_job_survives_faults(stack: contextlib.ExitStack, job: str, language: str) -> None:
    JOBS[job](new_trial(stack, job, COMMANDS[language]))


def test_planted_overlap_is_found(stack: contextlib.ExitStack) -> None:
    with pytest.raises(Overlap):
        JOBS["election"](new_trial(stack, "election", CARELESS))


def test_planted_lost_update_is_found(stack: contextlib.ExitStack) -> None:
    trial = new_trial(stack, "counter", COMMANDS["python"])
    assert trial.database
    trial.database.query(NO_FENCE)
    with pytest.raises(LostUpdate):
        JOBS["counter"](trial)
