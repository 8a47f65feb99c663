"""Checks of arguments, and the random instance."""

import math
import secrets


def random_instance() -> int:
    """A random, nonzero 64-bit instance for a session."""
    return secrets.randbelow((1 << 64) - 1) + 1


def seconds(argument: str, value: float) -> float:
    """Returns `value` if it is a valid duration in seconds."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise TypeError(f"{argument} is {value!r}: give seconds as a number, as {argument}=15")
    if not 0 <= value < math.inf:
        raise ValueError(
            f"{argument} is {value!r}: give seconds as a finite number >= 0, such as {argument}=15"
        )
    return value
