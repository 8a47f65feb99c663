"""Reads the files that hold credentials.

A message names the file's setting, and shows neither its content nor its path: the path may be a
pasted secret. For the same reason, no error is chained to an OSError or a UnicodeDecodeError.
"""

import os
import sys
from dataclasses import dataclass
from pathlib import Path

from .mistakes import warn_once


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

    # Not an error, because Kubernetes and Docker mount secrets with mode 0644 or 0444.
    def warn_if_exposed(self) -> None:
        """Warns once if other users have access to the file."""
        mode = self.permissions()
        if mode & 0o037:
            verb = "change" if mode & 0o022 else "read"
            warn_once(
                f"other users can {verb} the file in {self.setting} (mode {mode:04o}): use chmod 600"
            )

    def read_secret(self) -> str:
        """The text of a file that other users must not be able to change."""
        if self.permissions() & 0o022:
            raise ValueError(f"other users can change the file in {self.setting}: use chmod 600")
        self.warn_if_exposed()
        try:
            return Path(self.path).read_text("utf-8-sig")
        except OSError as error:
            failure = self._unreadable(error.strerror)
        except UnicodeDecodeError:
            failure = ValueError(f"the file in {self.setting} is not UTF-8; save it as UTF-8")
        raise failure

    def _unreadable(self, cause: str | None) -> ValueError:
        return ValueError(f"{self.setting} must be a file's path, but cannot be read: {cause}")
