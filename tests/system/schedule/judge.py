"""Judges a schedule by the journal that its jobs wrote, and then compares the cluster's reports."""

import copy
import json
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]

#: How long before the job's own first reading of the clock a report may place the start. It is less
#: than the difference between two machines' clocks.
START_LEAD_MS_MAX = 30_000
#: How much longer than the job itself measured a report may say that it ran.
OVERHEAD_MS_MAX = 30_000


class Overlap(AssertionError):
    """Two runs were alive at the same time."""


class SecondRun(AssertionError):
    """An occurrence ran after its success or, with `--at-most-once`, after its first start."""


class Skipped(AssertionError):
    """An occurrence has no success or, with `--at-most-once`, no start."""


class WrongKey(AssertionError):
    """A job got another occurrence's key."""


@dataclass(frozen=True)
class Run:
    """What one job process wrote."""

    caller: int
    #: The occurrence for which the rig started the caller. Tenure has no influence on it.
    due: str
    is_alone: bool
    #: $TENURE_OCCURRENCE, if it was set.
    key: str | None
    holder: str
    token: str
    started_at_ms: int
    #: The exit code, or 128 + N for signal N. None while the job runs, or if its machine crashed.
    code: int | None = None
    ran_ms: int | None = None


def read_journal(path: Path) -> list[Run]:
    """The runs in the order of their starts."""
    runs: dict[int, Json] = {}
    # The last line may be incomplete.
    for line in path.read_text().split("\n")[:-1]:
        fields = json.loads(line)
        runs.setdefault(fields["caller"], {}).update(fields)
    return [Run(**fields) for fields in runs.values()]


def counts(run: Run, at_most_once: bool) -> bool:
    """Whether the run uses up its occurrence."""
    return at_most_once or run.code == 0


def check_safety(runs: list[Run], at_most_once: bool) -> None:
    """Checks what must hold at every moment."""
    done: set[str] = set()
    for run in runs:
        if not run.is_alone:
            raise Overlap(f"{run.holder} started {run.due} during another run")
        if run.due in done:
            raise SecondRun(f"{run.holder} ran {run.due} again")
        if run.key not in (None, run.due):
            raise WrongKey(f"{run.holder} ran {run.due} with the key {run.key}")
        if counts(run, at_most_once):
            done.add(run.due)


def check_completeness(runs: list[Run], due: Iterable[str], at_most_once: bool) -> None:
    done = Counter(run.due for run in runs if counts(run, at_most_once))
    if skipped := [key for key in due if not done[key]]:
        raise Skipped(f"no machine ran {', '.join(skipped)}")


def differences(runs: list[Run], job: Json) -> Iterator[str]:
    """Compares an entry of `GET /v1/jobs` with the runs, all of which have ended."""
    attempts = job["attempts"][::-1]
    if len(attempts) != len(runs):
        yield f"{len(attempts)} attempts are listed for {len(runs)} runs"
    pairs = list(zip(runs, attempts, strict=False))
    pairs += [(run, job.get("last_success", {})) for run in runs if run.code == 0][-1:]
    for run, attempt in pairs:
        if not describes(attempt, run):
            yield f"{attempt} is listed for {run}"


def describes(attempt: Json, run: Run) -> bool:
    state = {None: "lost", 0: "succeeded"}.get(run.code, "failed")
    exact = {"occurrence": run.key, "holder": run.holder, "token": run.token, "state": state}
    if not attempt.items() >= exact.items() or attempt.get("exit_code") != run.code:
        return False
    if not -1_000 <= run.started_at_ms - attempt["started_at_ms"] <= START_LEAD_MS_MAX:
        return False
    if run.ran_ms is None:
        return "ran_ms" not in attempt
    return bool(0.9 * run.ran_ms - 100 <= attempt["ran_ms"] <= run.ran_ms + OVERHEAD_MS_MAX)


def spoiled(job: Json) -> Iterator[tuple[str, Json]]:
    """Copies of a correct entry with one planted fault each."""
    yield "a missing attempt", job | {"attempts": job["attempts"][1:]}
    yield "a missing last success", job | {"last_success": {}}
    for field, value in job["attempts"][0].items():
        wrong = copy.deepcopy(job)
        wrong["attempts"][0][field] = value + (60_000 if isinstance(value, int) else "0")
        yield f"a wrong {field}", wrong


def check_reports(runs: list[Run], job: Json) -> None:
    found = list(differences(runs, job))
    assert not found, "\n".join(found)
    missed = [fault for fault, wrong in spoiled(job) if not any(differences(runs, wrong))]
    assert not missed, f"the comparison with the reports misses {missed}"
