"""Runs `tenure test-server`."""

import contextlib
import errno
import os
import select
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile

from . import shared

#: The longest wait for the server's start, a response, or its exit, in seconds.
TIMEOUT_SECONDS = 30.0
_READY = "listening on "


class ServerProcess:
    """A server with temporary data on a free port of loopback."""

    def __init__(self) -> None:
        if sys.platform == "win32":
            raise FileNotFoundError(
                f"no test server was started, because Windows has no server program: {shared.REMEDY}"
            )
        # The PATH lacks the scripts of a virtual environment that is not activated.
        packaged = shutil.which("tenure", path=sysconfig.get_path("scripts"))
        program = os.environ.get("TENURE_BIN") or packaged or "tenure"
        if (binary := shutil.which(program)) is None:
            raise FileNotFoundError(
                f"no test server was started, because {program!r} is not an executable: "
                "install the package tenure-server, put `tenure` on the PATH, or set TENURE_BIN"
            )
        self.is_stopped = False
        with contextlib.ExitStack() as stack:
            log = stack.enter_context(tempfile.TemporaryFile("w+", errors="replace"))
            # The server exits when its stdin closes, so it does not outlive a killed test.
            command, pipe = [binary, "test-server"], subprocess.PIPE
            try:
                self._process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log)
            except OSError as error:
                if error.errno == errno.ENOEXEC:
                    error.strerror = "set TENURE_BIN to a program for this platform, instead of"
                raise
            stack.enter_context(self._process)
            stack.callback(self._terminate)
            assert self._process.stdout is not None
            is_ready = select.select([self._process.stdout], [], [], TIMEOUT_SECONDS)[0]
            line = self._process.stdout.readline().decode(errors="replace") if is_ready else ""
            if not line.startswith(_READY):
                log.seek(0)
                raise RuntimeError(
                    f"`{binary} test-server` did not start. "
                    f"It printed: {(line + log.read()).strip() or 'nothing'}"
                )
            self._cleanup = stack.pop_all()
        #: `127.0.0.1:PORT`, for `connect`.
        self.endpoint = line.removeprefix(_READY).strip()

    def stop(self) -> None:
        """Freezes the server, as in an outage. Connections stay open, and get no responses."""
        if not self.is_stopped and self._process.poll() is None:
            self._process.send_signal(signal.SIGSTOP)
            self.is_stopped = True
            os.waitpid(self._process.pid, os.WUNTRACED)

    def resume(self) -> None:
        """Lets a stopped server continue."""
        self._process.send_signal(signal.SIGCONT)
        self.is_stopped = False

    def close(self) -> None:
        """Ends the server, which must not be stopped."""
        self._cleanup.close()

    def _terminate(self) -> None:
        self._process.terminate()
        try:
            self._process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
