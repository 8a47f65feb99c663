"""The base of the tests of `tenure.Service`."""

import functools
import threading

import rig
from server import ServerTest

import tenure

until = functools.partial(rig.until, seconds=30)


def wait_for(event: threading.Event, guard: tenure.sync.Guard) -> None:
    """Unlike `event.wait`, a stop ends this."""
    while not event.is_set():
        guard.sleep(0.01)


class ServiceTest(ServerTest):
    """Each test has its own prefix."""

    def new_service(self) -> tenure.Service:
        service = tenure.Service(self.name[:64], endpoints=self.server.address, exit_if_stuck=False)
        self.addCleanup(service.stop)
        return service

    def lease(self, name: str) -> str:
        return f"{self.name[:64]}/{name}"

    def is_held(self, name: str) -> bool:
        return bool(self.server.ask(f"/v1/leases/default/{self.lease(name)}").get("held"))

    def ends(self, name: str) -> list[str]:
        """Why each confirmed grant has ended."""
        ends = self.server.ask(f"/v1/history?name={self.lease(name)}")["ends"]
        return [entry["end"]["why"] for entry in ends if entry["end"]["why"] != "unconfirmed"]

    def revoke(self, guard: tenure.sync.Guard, now: bool = False) -> None:
        self.server.ask("/v1/revoke", {"name": guard.name, "token": str(guard.token), "now": now})

    def request_run(self, job: str) -> None:
        body = {"name": self.lease(job)}
        until("the job", lambda: self.server.http("POST", "/v1/jobs/run", body)[0] == 200)

    def attempts(self, job: str) -> list[str]:
        [record] = self.server.ask(f"/v1/jobs/records?name={self.lease(job)}")["jobs"]
        in_order = sorted(record["attempts"], key=lambda attempt: int(attempt["token"]))
        return [attempt["state"] for attempt in in_order]
