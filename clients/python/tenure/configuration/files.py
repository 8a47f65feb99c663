"""Reads the files that hold credentials.

A message names the file's setting, and shows neither its content nor its path: the path may be a
pasted secret. For the same reason, no error is chained to an OSError or a UnicodeDecodeError.
"""

import os
import sys
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, repr=False)
class File:
    """A file, and the variable or argument that has named it. Its methods raise ValueError."""

    path: str
    setting: str

    def is_pipe(self) -> bool:
        """A pipe has its content only once."""
        return Path(self.path).is_fifo()

    def permissions(self) -> int:
        """The file's mode. This also checks that the file exists."""
        try:
            mode = os.stat(self.path).st_mode & 0o777
        except OSError as error:
            cause = error.strerror
        else:
            # Windows has access control lists instead, and reports 0666 for every writable file.
            return 0o600 if sys.platform == "win32" else mode
        raise self._unreadable(cause)

    def check_secret(self) -> None:
        """Checks that other users can neither change nor read the file."""
        mode = self.permissions()
        fault = f"the file in {self.setting} (mode {mode:04o}): use chmod 600"
        if mode & 0o022:
            raise ValueError(f"other users can change {fault}")
        if mode & 0o004 and _is_reachable(Path(self.path).resolve()):
            raise ValueError(f"every user can read {fault}, or 640 with a group")

    def read_secret(self) -> str:
        """The text of a file to which other users must have no access."""
        self.check_secret()
        try:
            return Path(self.path).read_text("utf-8-sig")
        except OSError as error:
            failure = self._unreadable(error.strerror)
        except UnicodeDecodeError:
            failure = ValueError(f"the file in {self.setting} is not UTF-8; save it as UTF-8")
        raise failure

    def _unreadable(self, cause: str | None) -> ValueError:
        return ValueError(f"{self.setting} must be a file's path, but cannot be read: {cause}")


def _is_reachable(path: Path) -> bool:
    """Whether every user can enter the file's folders.

    A container has no other users, and its secrets are mounted read-only. So is a sandbox of
    systemd, which has INVOCATION_ID.
    """
    try:
        if os.statvfs(path).f_flag & os.ST_RDONLY and "INVOCATION_ID" not in os.environ:
            return False
        return all(folder.stat().st_mode & 0o001 for folder in path.parents)
    except OSError:
        return False  # The file is being replaced, and the error would quote its path.
