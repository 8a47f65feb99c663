"""Three members, and the reads that the schedules need."""

import contextlib

from rig import Tenure, until

from .judge import Json, Run


class Cluster(Tenure):
    def __init__(self, stack: contextlib.ExitStack, *, on_postgres: bool = False) -> None:
        super().__init__(stack, size=3, on_postgres=on_postgres)
        self.addresses = [member.address for member in self.members]

    def waiters(self, prefix: str) -> int:
        """The number of callers that wait for a lease whose name has this prefix."""
        queues = self.members[0].ask(f"/v1/queues?prefix={prefix}")["queues"]
        return sum(queue["waiters"] for queue in queues)

    def wait_for_end(self, name: str, run: Run) -> None:
        """Waits until the job's latest run has reported its end."""

        def has_ended() -> bool:
            latest = self.job(name)["attempts"][0]
            return latest["holder"] == run.holder and "ran_ms" in latest

        until(f"the report of {run.holder}", has_ended)

    def job(self, name: str) -> Json:
        """The job's reports, once none of its attempts counts as running."""

        def ended() -> Json | None:
            jobs: list[Json] = self.members[0].ask(f"/v1/jobs?name={name}")["jobs"]
            assert jobs, f"the cluster has no reports of {name}"
            return (
                None if any(run["state"] == "running" for run in jobs[0]["attempts"]) else jobs[0]
            )

        return until("the last attempt to end", ended)
