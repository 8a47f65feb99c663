"""`tenure doctor` on a machine with real faults. test_kubernetes.py adds a firewall."""

import json
from pathlib import Path
from typing import Any

from rig import until

from .prepare import ISOLATED
from .support import Case, run

pytestmark = ISOLATED

CONFIG = "--config tenure/tenure.toml"
OPERATOR = ". tenure/operator.env; "
VOTERS = "1=127.0.0.1:7401,2=127.0.0.2:7401,3=127.0.0.3:7401"
SLOW_DISK = (
    "strace -DD -f --seccomp-bpf -o /dev/null -e fdatasync -e inject=fdatasync:delay_exit=60ms"
)


def with_clock(offset: str) -> str:
    """A prefix that shifts a command's wall clock."""
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    return f"env LD_PRELOAD={library} FAKETIME={offset} FAKETIME_DONT_FAKE_MONOTONIC=1"


class Doctor(Case):
    def report(self, command: str) -> Any:
        result = self.sh.attempt(f"{command} --json")
        report = json.loads(result.stdout)
        problems = [it for it in report["findings"] if it["severity"] in ("warning", "critical")]
        self.assertEqual(result.returncode, 1 if problems else 0)
        self.assertTrue(all(it["remedy"] for it in problems))
        return report

    def problems(self, command: str) -> dict[str, str]:
        findings = self.report(command)["findings"]
        return {it["check"]: it["severity"] for it in findings if it["severity"] != "ok"}

    def test_each_fault_is_found_before_a_start(self) -> None:
        self.sh("tenure init")
        data = self.folder / "tenure/data"
        run("mount", "-t", "tmpfs", "-o", "size=1G", "none", data)
        self.addCleanup(run, "umount", data)
        doctor = f"env TENURE_LIMITS_CONNECTIONS=500 tenure doctor {CONFIG} --ttl 1m"
        self.assertEqual(self.problems(doctor), {})
        small_backlog = """unshare --net sh -c 'sysctl -q net.core.somaxconn=128; "$@"' sh"""
        for fault, expected in (
            ("prlimit --nofile=600", {"open_files": "warning"}),
            (small_backlog, {"somaxconn": "warning"}),
            (with_clock("+2y"), {"certificate": "critical"}),
            (f"mount -o remount,size=100M {data};", {"disk_space": "critical"}),
        ):
            self.assertEqual(self.problems(f"{fault} {doctor}"), expected)
        slow = self.problems(f"{SLOW_DISK} tenure doctor {CONFIG} --ttl 1s")
        self.assertIn(slow["sync_time"], ("warning", "critical"))
        self.assertEqual(list(data.iterdir()), [])

    def test_running_member_reports_its_own_limits_and_ttls(self) -> None:
        self.sh("tenure init")
        doctor = f"{OPERATOR}tenure doctor"
        self.assertIn("--config", self.sh(f"{doctor} --patience 100ms 2>&1", code=3))
        self.serve(f"prlimit --nofile=600 {SLOW_DISK} tenure serve {CONFIG}")
        self.sh(f"{OPERATOR}tenure claim long --ttl 1h --patience 60s")
        problems = self.problems(doctor)
        self.assertEqual((problems["open_files"], problems.get("sync_time")), ("warning", None))
        self.sh(f"{OPERATOR}tenure pin short --entity test --why test; tenure claim short --ttl 1s")
        self.assertEqual(self.report(doctor)["ttl_ms"], 1000)
        self.assertIn(self.problems(doctor)["sync_time"], ("warning", "critical"))

    def test_missing_voter_and_wrong_clock_are_found(self) -> None:
        self.sh(f"tenure init --voters {VOTERS}")
        self.assertEqual(self.problems(f"tenure doctor {CONFIG}")["peer_outbound"], "critical")
        self.serve(f"tenure serve {CONFIG}")
        # The token is not valid before the bootstrap, but the certificate is.
        doctor = f"{OPERATOR}unset TENURE_TOKEN_FILE; tenure doctor --ttl 1m"
        self.assertEqual(self.problems(doctor)["membership"], "warning")
        for n in (2, 3):
            self.sh(f"tenure init --from tenure --node {n} --listen 127.0.0.{n}:7400")
            self.serve(f"{with_clock('+10m')} tenure serve --config tenure-{n}/tenure.toml")
        until("the offset is found", lambda: self.problems(doctor).get("clock_offset") == "warning")
