"""The commands of the README and of docs/guide/tutorial.md, as they are printed there."""

import os
import re
import signal
import subprocess
import sys

from support import CACHE, PATIENCE, ROOT, Case, Process, until

SERVER = re.compile(r"tenure (serve|dev-cluster)\b")


def code(text: str, language: str = "sh") -> list[str]:
    blocks: list[str] = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    assert blocks, f"no {language} in: {text}"
    return blocks


class GettingStarted(Case):
    def setUp(self) -> None:
        super().setUp()
        self.running: list[Process] = []
        self.addCleanup(self.stop_all)

    def start(self, command: str) -> None:
        """Runs a command as in another terminal."""
        with open(self.folder / "terminal.log", "ab") as log:
            words = [*self.sh.prefix, "sh", "-c", f"exec {command}"]
            process = subprocess.Popen(words, stdout=log, stderr=log, start_new_session=True)
        self.running.append(process)

    def start_server(self, command: str) -> str:
        """Starts a server, and returns what it has printed when it invites clients."""
        log = self.folder / "terminal.log"
        begin = log.stat().st_size if log.exists() else 0
        self.start(command)

        def printed() -> str:
            return log.read_bytes()[begin:].decode()

        def is_ready() -> bool:
            self.assertIsNone(self.running[-1].poll(), printed())
            return bool(re.search("/v1/claim|ready for clients|Press Ctrl-C", printed()))

        until(f"{command} is ready", is_ready)
        return printed()

    def stop_all(self) -> None:
        while self.running:
            process = self.running.pop()
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
            process.wait(PATIENCE)

    def type(self, line: str) -> None:
        if SERVER.match(line):
            self.start_server(line)
        elif re.search(r"# \w+: waits", line):
            self.start(line)
            if " acquire " in line:
                self.sh.until("tenure queue queue/job | grep -w b")
        else:
            # A command that sets a variable would disturb the later sections.
            variables = "env | grep ^TENURE_ && exit 99"
            self.sh(f"{line}\n{variables}; true", 1 if "# refused" in line else 0)

    def test_guide_runs_in_one_folder_and_git_adds_no_secret(self) -> None:
        self.sh("git init --quiet")
        sections = (ROOT / "docs/guide/tutorial.md").read_text().split("\n## ")[1:]
        for section in sections:
            for part in section.split("Stop the server"):
                for line in "".join(code(part)).splitlines():
                    self.type(line)
                self.stop_all()
        self.sh("test -s tenure/ca/client.key -a -s tenure/billing.token; git add --all")
        added = self.sh("git ls-files").split()
        self.assertEqual(added, ["bin/tenure", "claims.log", "tenure.backup", "terminal.log"])

    def test_emptied_folders_can_be_used_again(self) -> None:
        for _ in range(2):
            self.start_server("tenure dev-cluster --members 1 --data cluster")
            self.stop_all()
            self.start_server("tenure serve --dev")
            self.sh("tenure backup saved")
            self.stop_all()
            self.sh("tenure init; rm -r cluster/* tenure/* tenure-data/*")
            self.sh("tenure restore saved --data tenure-data; rm -r saved tenure-data/*")

    def test_readme_and_greeting(self) -> None:
        greeting = self.start_server("tenure serve --dev")
        self.assertIn("dashboard is at http://127.0.0.1:7400", greeting)
        readme = (ROOT / "README.md").read_text()
        (self.folder / "hold.py").write_text(code(readme, "python")[0])
        python = f"PYTHONPATH='{CACHE}/wheel' '{sys.executable}' -S"
        self.assertRegex(self.sh(f"{python} hold.py"), "token 1$")
        suggested = re.findall(r"(?m)^  ((?:tenure|curl) .*)", greeting)
        self.assertEqual(len(suggested), 2, greeting)
        for line in [*suggested, *code(readme)[1].splitlines()]:
            if line.startswith("curl"):
                self.assertRegex(self.sh.attempt(line).stdout, r'^\{.*"token":"\d+".*\}\n\Z')
            else:
                self.type(line)
        self.assertRegex(self.sh.attempt("curl -s localhost:7400/v1/x").stdout, r"\}\n\Z")

    def test_only_one_dev_cluster_takes_the_default_port(self) -> None:
        exported = "export TENURE_ENDPOINTS=127.0.0.1:7400\n"
        self.assertNotIn(exported, self.start_server("tenure dev-cluster --members 1 --json"))
        first = self.start_server("tenure dev-cluster --members 1 --data first")
        self.assertIn(exported, first)
        # The ports of a dead member stay reserved.
        self.sh(f"kill -9 {first.split()[3]}")
        self.sh.until("grep 'member 1 .* exited' terminal.log")
        second = self.start_server("tenure dev-cluster --members 1 --data second")
        self.assertNotIn(exported, second)
        self.sh("\n".join(re.findall(r"(?m)^  (.*)", second)) + " --patience 60s")
