"""Warnings about settings that are valid, but probably not what the user meant."""

import functools
import logging

_log = logging.getLogger("tenure")


@functools.cache
def warn_once(message: str) -> None:
    """Logs each message once in a process."""
    _log.warning("%s", message)
