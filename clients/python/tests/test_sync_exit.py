"""`tenure.sync` releases leases on SIGTERM and at exit, but only after their work has ended."""

import subprocess
import sys

from server import HERE, ServerTest

import tenure

CLEAN = "cleanup with the lease\n"


class Exits(ServerTest):
    def stop(self, mode: str) -> tuple[int, str, list[str]]:
        """The program's exit code, its last output, and how its first grant ended."""
        program = subprocess.Popen(
            [sys.executable, HERE / "stopped_sync.py", self.server.address, mode],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.enterContext(program)
        self.addCleanup(program.kill)
        assert program.stdout is not None
        self.assertEqual(program.stdout.readline(), "holding\n")
        if mode != "daemon":
            program.terminate()
        code = program.wait(60)
        with tenure.sync.connect(self.server.address) as session:
            return code, program.stdout.read(), [one.end.why for one in session.history(mode)[-1:]]

    def test_sigterm_ends_the_work_and_then_the_lease(self) -> None:
        for mode in ("main", "threads", "orphan"):
            with self.subTest(mode):
                self.assertEqual(self.stop(mode), (143, CLEAN, ["released"]))

    def test_stuck_thread_keeps_its_lease_but_not_the_process(self) -> None:
        self.assertEqual(self.stop("stuck"), (143, "", []))

    def test_exit_releases_the_lease_of_a_daemon_thread(self) -> None:
        self.assertEqual(self.stop("daemon"), (0, CLEAN, ["released"]))

    def test_programs_own_handler_stays(self) -> None:
        self.assertEqual(self.stop("own"), (7, CLEAN, ["released"]))
