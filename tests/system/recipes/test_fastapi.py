"""The FastAPI recipes and examples/python/scheduled.py under uvicorn."""

import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from rig import ROOT, TENURE_BIN, Member, new_folder, request, until

from .machines import Machine, RecipeTest

UVICORN = "uvicorn fastapi_app:app --host 127.0.0.1 --port 0 --no-access-log"
LEADER, FOLLOWER, UNHEALTHY = (200, True), (200, False), (503, False)


class FastApiTest(RecipeTest):
    def address(self, replica: Machine) -> str:
        found = self.until("uvicorn", lambda: re.search(r"running on http://(\S+) ", replica.log()))
        return found[1]

    def health(self, replica: Machine) -> tuple[int, bool]:
        """The status of the health endpoint, and whether the replica leads."""
        status, body = request(self.address(replica), "GET", "/healthz", seconds=60)
        self.assertIsInstance(body, dict)
        return status, body["leading"]

    def leader(self, replicas: list[Machine]) -> Machine:
        return self.until(
            "a leader", lambda: next((r for r in replicas if self.health(r) == LEADER), None)
        )

    def events(self, count: int) -> list[str]:
        self.until(f"{count} events", lambda: self.stdout().count("\n") >= count)
        return self.stdout().splitlines()

    def test_sigterm_and_kill_hand_over(self) -> None:
        replicas = [self.start(UVICORN) for _ in range(3)]
        first = self.leader(replicas)
        self.assertCountEqual(map(self.health, replicas), [LEADER, FOLLOWER, FOLLOWER])
        self.events(1)

        replicas.remove(first)
        first.process.terminate()
        second = self.leader(replicas)
        # uvicorn raises the signal again after its shutdown.
        self.assertEqual(first.exit_code(), -signal.SIGTERM)
        self.assertIn("Application shutdown complete", first.log())
        self.events(3)

        replicas.remove(second)
        second.kill()
        self.leader(replicas)
        ends = self.tenure.ends("billing/leader")
        a, b, c = *sorted(ends), self.tenure.token("billing/leader")
        self.assertEqual(ends, {a: "released", b: "expired"})
        order = [("leads", a), ("stopped", a), ("leads", b), ("leads", c)]
        self.assertEqual(self.events(4), [f"{what} with token {token}" for what, token in order])

    def test_health_fails_only_if_a_restart_helps(self) -> None:
        member = Member(self.stack, new_folder(self.stack), ["--dev", "--data=first"])
        self.environment["TENURE_ENDPOINTS"] = member.address
        replica = self.start(UVICORN)
        self.assertEqual(self.health(replica), FOLLOWER)
        member.start()
        self.leader([replica])
        self.events(1)
        member.kill()
        self.assertRegex(self.events(2)[1], "^stopped")
        self.assertEqual(self.health(replica), FOLLOWER)

        member.flags = ["--dev", "--data=second"]  # It has another id, as after a restore.
        member.start()
        self.until("an unhealthy replica", lambda: self.health(replica) == UNHEALTHY)
        replica.process.terminate()
        replica.exit_code()
        self.leader([self.start(UVICORN)])

    def test_failed_work_is_logged_restarts_and_hands_over(self) -> None:
        failing = self.start(UVICORN.replace("fastapi_app", "failing_work"))
        self.until("a second term", lambda: len(self.tenure.ends("billing/leader")) >= 2)
        self.assertIn("the work failed with token", failing.log())
        self.leader([self.start(UVICORN)])
        self.assertEqual(self.health(failing), FOLLOWER)
        self.assertEqual(set(self.tenure.ends("billing/leader").values()), {"released"})

    def test_requests_take_turns_in_a_thread_pool(self) -> None:
        address = self.address(self.start(UVICORN.replace("fastapi_app", "fastapi_lock")))

        def charge(_: int) -> int:
            status, body = request(address, "POST", "/accounts/7/charge", seconds=60)
            self.assertEqual(status, 200, self.logs())
            return int(body["token"])

        with ThreadPoolExecutor(60) as clients:  # More than FastAPI has threads.
            tokens = sorted(clients.map(charge, range(200)))
        expected = [f"{what} with token {token}" for token in tokens for what in ("begins", "ends")]
        self.assertEqual(self.stdout().splitlines(), expected)

    def test_replicas_run_each_scheduled_time_once(self) -> None:
        # After a failed run with the same schedule, the replicas catch up at once.
        seed = ("run", "--cron=* * * * *", "--zone=UTC", "billing/report", "--", "false")
        failed = subprocess.run([TENURE_BIN, *seed], env=self.environment, check=False)
        self.assertEqual(failed.returncode, 1)
        self.environment["PYTHONPATH"] += f":{ROOT}/examples/python"
        replicas = [self.start(UVICORN.replace("fastapi_app", "scheduled")) for _ in range(2)]
        self.until("uvicorn", lambda: all("running on" in one.log() for one in replicas))
        until("the first run", self.stdout)
        key = self.tenure.members[0].ask("/v1/jobs/run", {"name": "billing/report"})["key"]
        until("the requested run", lambda: f"runs {key}," in self.stdout())
        for replica in replicas:
            replica.process.terminate()
            self.assertEqual(replica.exit_code(), -signal.SIGTERM)
            self.assertIn("Application shutdown complete", replica.log())
        self.assertNotIn("Traceback", self.logs())
        runs = self.stdout().splitlines()
        self.assertCountEqual(runs, set(runs))
        self.assertRegex(runs[0], r"^runs (\S+)T(\S+), scheduled at \1 \2:00\+00:00$")
