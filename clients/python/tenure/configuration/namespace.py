"""Chooses a session's namespace as the `tenure` command does, so that both mean the same lease."""

import os
import re
from collections.abc import Callable
from typing import Any

DEFAULT = "default"
VARIABLE = "TENURE_NAMESPACE"
BYTES_MAX = 64

#: White space at either end, a path segment `.` or `..`, an invisible character, or a byte that is
#: not UTF-8.
_FORBIDDEN = re.compile(
    r"^\s|\s\Z|(^|/)\.\.?(/|\Z)"
    r"|[\x00-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ud800-\udfff]"
)
#: What remains of quotes, a comment, or a template that was not expanded.
UNEXPANDED = re.compile(r"['\"`$#{}%\xab\xbb\u2018-\u201f]")


class DynamicNamespace:
    """An attribute that is computed at each read, because a test server can replace a session's
    namespace. Unlike a property, it lets a program assign a fixed value."""

    def __init__(self, read: Callable[[Any], str]) -> None:
        self._read = read

    def __get__(self, instance: object, _owner: type | None = None) -> str:
        return DEFAULT if instance is None else self._read(instance)


def from_environment() -> str:
    """The value of TENURE_NAMESPACE, or `default` if it is unset."""
    value = checked_variable(VARIABLE, os.environ.get(VARIABLE, DEFAULT), BYTES_MAX)
    if UNEXPANDED.search(value):
        raise ValueError(
            f"{VARIABLE} is <{value}>, which has quotes, a comment or an unexpanded variable. "
            "Nothing was done; give the bare name"
        )
    return value


def is_name(value: str, bytes_max: int) -> bool:
    """Whether the value is valid as a namespace or a holder."""
    return 0 < len(value.encode(errors="replace")) <= bytes_max and not _FORBIDDEN.search(value)


def checked_variable(variable: str, value: str, bytes_max: int) -> str:
    """Returns the value of a variable if it is a valid name."""
    size = len(value.encode(errors="replace"))
    # An empty value is often a failed substitution. With `default` instead, this program could run
    # beside the holder in the intended namespace.
    if not is_name(value, bytes_max):
        # A long value may be a misplaced secret.
        shown = repr(value) if size <= BYTES_MAX else f"{size} bytes long"
        raise ValueError(
            f"{variable} is {shown}: give 1 to {bytes_max} bytes of UTF-8 without surrounding "
            'white space, invisible characters or the segments "." and "..", or unset it'
        )
    return value
