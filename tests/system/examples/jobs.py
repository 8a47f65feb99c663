"""The five jobs. In each, one holder is killed, and another is stopped for longer than its ttl."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field

from rig import Member, Starting, run_tenure, until

from .counter import Counter
from .fleet import Event, Fleet

#: How long the rig watches a resumed worker for steps under its old grants: four steps.
WATCH_SECONDS = 2


class Overlap(AssertionError):
    """Two holders worked under one lease at the same time."""


class LostUpdate(AssertionError):
    """A committed increment is missing from the counter."""


@dataclass
class Trial:
    """One job in one language."""

    fleet: Fleet
    member: Member
    #: Only the job `counter` has one.
    database: Counter | None
    #: Whether the loss of the lease kills the work, as under `tenure run`.
    is_supervised: bool
    #: The grants of the stopped workers. Each may take one late step, because a process can be
    #: stopped between its check and its step.
    excused: set[int | None] = field(default_factory=set)

    def start(self, workers: int) -> None:
        with Starting():
            self.fleet.start(workers)
            self.fleet.wait_for_first_step()

    def kill_holder(self, steps: int | None = None) -> None:
        step = self._catch(steps)
        self.fleet.workers.pop(step.holder).kill()
        self._expect_takeover(step)

    def stop_holder(self, steps: int | None = None) -> Event:
        step = self._catch(steps)
        # The stop can come before the first step of a grant.
        held = self.member.ask(f"/v1/leases?holder={step.holder}")["leases"]
        self.excused |= {int(lease["held"]["token"]) for lease in held}
        self._expect_takeover(step)
        self.excused |= {event.token for event in self.fleet.events(holder=step.holder)}
        self.fleet.workers[step.holder].resume()
        time.sleep(WATCH_SECONDS)
        return step

    def expect_work_on(self, leases: set[str]) -> None:
        """Waits for a new step on each of the leases. Fails if any other lease was used."""
        start = len(self.fleet.events())
        until(
            f"work on all {len(leases)} leases",
            lambda: leases <= {event.lease for event in self.fleet.events(start)},
        )
        assert leases == {event.lease for event in self.fleet.events()}

    def expect_one_holder_at_a_time(self) -> None:
        newest: dict[str, Event] = {}
        excused = set(self.excused)
        for step in self.fleet.events(action="works"):
            last = newest.get(step.lease, step)
            assert step.token is not None and last.token is not None
            if step.token > last.token or (step.token, step.holder) == (last.token, last.holder):
                newest[step.lease] = step
            elif step.token in excused:
                excused.remove(step.token)
            else:
                raise Overlap(f"{step} came after {last}")

    def expect_survivors_running(self) -> None:
        for name, worker in self.fleet.workers.items():
            assert worker.process.poll() is None, f"{name} has exited"

    def _catch(self, steps: int | None) -> Event:
        """Stops a holder. If `steps` is given, the stop comes before the last step, because the
        release follows that step at once."""

        def is_at_work(step: Event) -> bool:
            has_work_left = steps is None or len(self.fleet.events(token=step.token)) < steps
            return has_work_left and self._token(step.lease) == step.token

        return self.fleet.stop_holder(is_at_work)

    def _expect_takeover(self, step: Event) -> None:
        last_steps = {event.lease: event for event in self.fleet.events(holder=step.holder)}
        for last in last_steps.values():
            self.fleet.wait_for_successor(last)
        why = self._ends(step.lease).get(step.token or 0)
        assert why == "expired", f"the work moved on, but the end of {step} is {why}"

    def _token(self, lease: str) -> int | None:
        """The token of the lease's current grant."""
        held = self.member.ask(f"/v1/leases/default/{lease}").get("held")
        return int(held["token"]) if held else None

    def _ends(self, lease: str) -> dict[int, str]:
        """Why each earlier grant of the lease ended, by token."""
        ends = self.member.ask(f"/v1/history?name={lease}&limit=1000")["ends"]
        return {int(entry["end"]["token"]): entry["end"]["why"] for entry in ends}


def endless_job(trial: Trial, workers: int, leases: set[str], steps: int | None = None) -> None:
    trial.start(workers)
    trial.expect_work_on(leases)
    trial.kill_holder(steps)
    trial.stop_holder(steps)
    trial.expect_work_on(leases)
    trial.expect_one_holder_at_a_time()
    trial.expect_survivors_running()


def election(trial: Trial) -> None:
    endless_job(trial, 3, {"leader"})


def shards(trial: Trial) -> None:
    endless_job(trial, 5, {f"shards/{slot}" for slot in range(20)})


def semaphore(trial: Trial) -> None:
    endless_job(trial, 5, {f"gpu/{slot}" for slot in range(3)}, steps=4)


def counter(trial: Trial) -> None:
    fleet, database = trial.fleet, trial.database
    assert database is not None
    trial.start(3)
    trial.kill_holder()
    read = trial.stop_holder()
    # On a slow machine the stop can come just after the write, and then shows nothing.
    while database.query(f"SELECT token FROM writes WHERE token = {read.token}"):
        read = trial.stop_holder()
    until(
        f"{read.holder} to get the lease again",
        lambda: fleet.events(read.index + 1, holder=read.holder, action="read"),
    )
    if lost := database.lost_updates():
        raise LostUpdate(f"{lost} increments are missing")
    reported = len(fleet.events(action="wrote"))
    assert reported <= int(database.query("SELECT value FROM counter"))
    assert trial.is_supervised or database.has_rejected(read.token), "no late write was rejected"
    trial.expect_survivors_running()


def request_nightly_run(member: Member) -> str:
    """Makes the job due now, so that the workers need not wait for 03:00. Returns the run's key."""
    job = {"name": "nightly", "cron": "0 3 * * *", "zone": "UTC", "now_ms": int(time.time() * 1000)}
    status, answer = member.http("POST", "/v1/jobs/register", job)
    assert status == 204, answer
    return str(member.ask("/v1/jobs/run", {"name": "nightly"})["key"])


def nightly(trial: Trial) -> None:
    fleet = trial.fleet
    key = request_nightly_run(trial.member)

    def successes() -> list[int]:
        [job] = trial.member.ask("/v1/jobs/records?name=nightly")["jobs"]
        return [int(it["token"]) for it in job["attempts"] if it["state"] == "succeeded"]

    trial.start(4)
    trial.kill_holder(steps=6)
    stopped = trial.stop_holder(steps=6)
    finish = until("the job to finish", lambda: fleet.events(action="finished"))[0]
    assert finish.token != stopped.token, "the stopped run has finished"
    assert until("the report of the success", successes) == [finish.token]
    # This waits behind the other workers, and fails unless the occurrence counts as done.
    late_run = ["run", f"--endpoints={trial.member.address}", f"--once-for={key}", "nightly"]
    run_tenure(*late_run, "--", "false")
    trial.expect_survivors_running()
    assert fleet.events(action="finished") == [finish], "the job ran twice"
    assert len(fleet.events(action="works", token=finish.token)) == 6
    trial.expect_one_holder_at_a_time()


JOBS: dict[str, Callable[[Trial], None]] = {
    job.__name__: job for job in (shards, semaphore, nightly, counter, election)
}
