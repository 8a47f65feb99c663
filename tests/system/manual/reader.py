"""Follows a page of the manual: types each line of its `sh` blocks, and saves its programs.

A command must succeed, unless its comment says otherwise:

    refused, fails       it exits with 1
    waits, terminal:     it keeps running in another terminal, as a server does
    prints "TEXT"        its output has each quoted text
    shows "TEXT"         the same for a read, once the other terminals have caught up
    skips                it prints nothing on stdout
"""

import contextlib
import os
import re
import subprocess
import tempfile
from pathlib import Path

from rig import WAIT_SECONDS_MAX, Process, new_folder, until

BLOCK = re.compile(r"(?:Save this as `(\S+)`:\s+)?```(\w*)\n(.*?)```", re.DOTALL)
SERVER = re.compile(r"(tenure|cargo run --) (serve|dev-cluster)\b")
READY = re.compile("/v1/claim|ready for clients|Press Ctrl-C")


class Reader:
    """A user with an empty folder, and only the system's programs."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        # /tmp may be a tmpfs, on which a member refuses to keep data.
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        #: The first folder of the PATH.
        self.programs = new_folder(stack)
        self.terminals: list[Process] = []
        self._running = stack.enter_context(contextlib.ExitStack())
        #: The `export` commands that the main terminal has run.
        self._exports: list[str] = []

    def follow(self, text: str) -> str:
        """Returns the stdout of the main terminal."""
        blocks = BLOCK.findall(text)
        assert blocks, f"no commands in: {text}"
        output = ""
        for file, language, code in blocks:
            if file:
                (self.folder / file).write_text(code)
                continue
            assert language == "sh", f"the page does not say what to do with: {code}"
            for line in code.splitlines():
                output += self.type(line)
        return output

    def type(self, line: str) -> str:
        """Runs a line, checks its comment, and returns the stdout of the main terminal."""
        comment = line.partition(" # ")[2]

        def is_expected(output: str) -> bool:
            return all(text in output for text in re.findall(r'"(.*?)"', comment))

        output = ""
        if line.startswith("export "):
            self._exports.append(line)
        elif SERVER.match(line):
            self.start_server(line)
        elif re.search("waits|terminal:", comment):
            self._start(line).wait_until(is_expected)
        elif comment.startswith("shows"):
            until(line, lambda: is_expected(self.run(line)))
        else:
            output = self.run(line, code=1 if re.match("refused|fails", comment) else 0)
            assert is_expected(output), f"{line}\n{output}"
            assert not (comment.startswith("skips") and output), f"{line}\n{output}"
            if line.startswith("curl"):  # It exits with 0 after a refusal too.
                assert re.fullmatch(r'\{.*"token":"\d+".*\}\n', output), output
        return output

    def run(self, script: str, code: int = 0) -> str:
        """Returns the stdout of a script, which must exit with `code`."""
        # A command that sets a variable would disturb the later sections.
        check = "if env | grep ^TENURE_; then exit 99; fi"
        done = subprocess.run(
            self._shell(*self._exports, script, check),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=4 * WAIT_SECONDS_MAX,  # pip builds the client.
            check=False,
        )
        assert done.returncode == code, f"{script}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start_server(self, line: str) -> str:
        """Returns what the server has printed when it invites clients."""
        terminal = self._start(line)
        terminal.wait_until(READY.search)
        return terminal.log.read_text()

    def close_terminals(self) -> None:
        self._running.close()
        self.terminals.clear()

    def _start(self, line: str) -> Process:
        terminal = Process(self._running, new_folder(self._running) / "terminal.log")
        terminal.spawn(self._shell(f"exec env {line}"))
        self._running.callback(terminal.stop)
        self.terminals.append(terminal)
        return terminal

    def _shell(self, *lines: str) -> list[str]:
        path = f"PATH={self.programs}:{os.defpath}"
        env = ["env", "--ignore-environment", f"--chdir={self.folder}", path]
        return [*env, "sh", "-ec", "\n".join(lines)]
