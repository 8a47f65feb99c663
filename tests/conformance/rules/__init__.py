"""The tests, grouped like the rules in docs/internals/writing-a-client.md. Importing them registers them."""

from . import (
    at_most_once,
    attempts,
    belief,
    connections,
    direct,
    identity,
    late,
    locks,
    occurrences,
    patience,
    reports,
    schedules,
)

__all__ = [
    "at_most_once",
    "attempts",
    "belief",
    "connections",
    "direct",
    "identity",
    "late",
    "locks",
    "occurrences",
    "patience",
    "reports",
    "schedules",
]
