"""A temporary Wine prefix, whose processes end with an `ExitStack`."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import rig

RUN_SECONDS_MAX = 600


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


def find(*names: str) -> str:
    # Debian's launchers on the PATH would ask for the 32-bit Wine.
    for name in names:
        if program := shutil.which(name, path=f"/usr/lib/wine:{os.environ['PATH']}"):
            return program
    raise FileNotFoundError(f"{names[0]} is missing: install the Debian package wine64")


class Wine:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        folder = rig.new_folder(stack)
        #: C:\, the working directory of all programs.
        self.drive = folder / "drive_c"
        self._variables = {
            **dict.fromkeys(("WINEPREFIX", "HOME", "TMPDIR"), str(folder)),
            "PATH": os.defpath,
            "LANG": "C.UTF-8",
            "WINEDEBUG": "-all",
            # The first two would download Mono and Gecko.
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe,winedbg.exe=",
        }
        # Each prefix has its own wineserver, which ends the prefix's processes when it is killed.
        server = find("wineserver")
        stack.callback(subprocess.call, [server, "--wait"], env=self._variables)
        stack.callback(subprocess.call, [server, "--kill"], env=self._variables)
        self._launcher = find("wine64", "wine")
        subprocess.check_call([self._launcher, "winecfg", "-v", "win10"], env=self._variables)

    def run(self, *command: str | Path, **variables: str) -> str:
        """Runs a program that must succeed, and returns its stdout and stderr."""
        words = [windows_path(one) if isinstance(one, Path) else one for one in command]
        # Node.js rejects an inherited pipe of Linux, and Python a file. So `cmd` opens the log.
        log = self.drive / "log"
        log.write_text("")
        try:
            subprocess.run(
                [self._launcher, "cmd", "/c", "call", *words, "<nul", ">log", "2>&1"],
                cwd=self.drive,
                env=self._variables | variables,
                stdin=subprocess.DEVNULL,
                timeout=RUN_SECONDS_MAX,
                check=True,
            )
        finally:
            output = log.read_text(errors="replace")
            print(output)
        return output
