"""Warnings about settings that are valid, but probably not what the user meant."""

import functools
import logging
import os

_log = logging.getLogger("tenure")


@functools.cache
def warn_once(message: str) -> None:
    """Logs each message once in a process."""
    _log.warning("%s", message)


def check_variable_names() -> None:
    """Warns of a misspelt TENURE_NAMESPACE, which would silently select the namespace `default`."""
    for name in os.environ:
        if name.startswith("TENURE_N") and name != "TENURE_NAMESPACE":
            warn_once(f"the variable {name!r} is ignored: if you mean TENURE_NAMESPACE, rename it")
