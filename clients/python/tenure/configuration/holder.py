"""Chooses the holder name of a call that names none."""

import os
import secrets
import socket

from .namespace import checked_variable

VARIABLE = "TENURE_HOLDER"
BYTES_MAX = 256


def generated() -> str:
    """`HOST:PID:RANDOM`, which tells an operator where the holder runs."""
    return f"{socket.gethostname()[:64] or 'localhost'}:{os.getpid()}:{secrets.token_hex(4)}"


class Configured:
    """The holder of `connect`, or else that of TENURE_HOLDER."""

    def __init__(self, given: str | None) -> None:
        self._given, self._variable = given, os.environ.get(VARIABLE)

    def name(self) -> str | None:
        """Raises ValueError for an invalid variable. That happens only here, so that the variable
        cannot break a program that names its holders."""
        if self._given is not None or self._variable is None:
            return self._given
        return checked_variable(VARIABLE, self._variable, BYTES_MAX)
