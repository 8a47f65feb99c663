"""Warnings about settings that are valid, but probably not what the user meant."""

import functools
import logging
import os

#: The variables that clients read, each with the largest edit distance of a probable misspelling.
_READ = {
    "TENURE_ACCESS_FILE": 2,
    "TENURE_ENDPOINTS": 2,
    "TENURE_NAMESPACE": 2,
    "TENURE_HOLDER": 2,
    "TENURE_CREDENTIAL": 2,
    "TENURE_TOKEN_FILE": 2,
    "TENURE_TOKEN": 2,
    "TENURE_CA": 1,
    "TENURE_CERT": 1,
    "TENURE_KEY": 1,
}
#: `tenure run` sets TENURE_TOKENS. Tenure's other variables resemble none of the above.
_KNOWN = {*_READ, "TENURE_TOKENS"}
_TRANSPOSED = {"ETNURE", "TNEURE", "TEUNRE", "TENRUE", "TENUER"}

_log = logging.getLogger("tenure")


@functools.cache
def warn_once(message: str) -> None:
    """Logs each message once in a process."""
    _log.warning("%s", message)


def check_variable_names() -> None:
    """Warns of misspelt variables. It shows no value, because that may be a secret."""
    for name in os.environ.keys() - _KNOWN:
        if meant := _probably_meant(name.upper()):
            warn_once(f"the variable {name!r} is ignored: if you mean {meant}, rename it")


def _probably_meant(name: str) -> str | None:
    # SECURE_TOKEN, for example, belongs to another program.
    if not _is_within(1, name[:6], "TENURE") and name[:6] not in _TRANSPOSED:
        return None
    return next((known for known, edits in _READ.items() if _is_within(edits, name, known)), None)


def _is_within(edits: int, left: str, right: str) -> bool:
    if abs(len(left) - len(right)) > edits:
        return False
    if not left or not right:
        return True
    if left[0] == right[0]:
        return _is_within(edits, left[1:], right[1:])
    rests = ((left[1:], right), (left, right[1:]), (left[1:], right[1:]))
    return any(_is_within(edits - 1, *rest) for rest in rests)
