"""A host name with several addresses, through the system's resolver."""

import socket
from concurrent.futures import ThreadPoolExecutor

from rig import WAIT_SECONDS_MAX

from .prepare import ISOLATED
from .support import Case, run

pytestmark = ISOLATED

FLAGS = "--endpoints localhost:7400 --patience 20s"


class Names(Case):
    def setUp(self) -> None:
        super().setUp()
        hosts = self.folder / "hosts"
        hosts.write_text("127.0.0.1 localhost\n127.0.0.2 localhost\n")
        run("mount", "--bind", hosts, "/etc/hosts")
        self.addCleanup(run, "umount", "/etc/hosts")
        found = socket.getaddrinfo("localhost", 0, type=socket.SOCK_STREAM)
        self.first, self.second = (it[4][0] for it in found)

    def test_address_that_accepts_and_never_responds_is_passed(self) -> None:
        self.enterContext(socket.create_server((self.first, 7400)))
        self.serve(f"tenure serve --dev --listen {self.second}:7400")
        # One command uses a session, and the other plain HTTP.
        self.sh(f"tenure claim a --holder me {FLAGS}")
        self.assertIn('"members"', self.sh(f"tenure status --json {FLAGS}"))

    def test_server_error_at_another_address_does_not_end_a_slow_request(self) -> None:
        """A member rejects a second backup, so the race must not prefer that response."""
        member = self.serve(f"tenure serve --dev --listen {self.first}:7400")
        # A member listens before it is ready, and `status` fails until then.
        self.sh.until(f"tenure status --endpoints {self.first}:7400")
        busy = self.enterContext(socket.create_server((self.second, 7400)))
        busy.settimeout(WAIT_SECONDS_MAX)
        run("kill", "-STOP", str(member.pid))
        status = self.enterContext(ThreadPoolExecutor()).submit(self.sh, f"tenure status {FLAGS}")
        with busy.accept()[0] as connection:
            connection.recv(4096)
            connection.sendall(b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n")
            # A client that gives up the first request comes back for another round.
            busy.settimeout(3)
            self.assertRaises(TimeoutError, busy.accept)
        run("kill", "-CONT", str(member.pid))
        status.result()
