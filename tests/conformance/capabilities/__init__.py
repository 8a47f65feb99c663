"""The tests of the table in docs/reference/clients.md. Importing this package registers them."""

from . import (
    access,
    clusters,
    credentials,
    direct,
    downtime,
    election,
    environment,
    health,
    interruptions,
    isolation,
    lead,
    locks,
    mistakes,
    occurrences,
    reads,
)

__all__ = [
    "access",
    "clusters",
    "credentials",
    "direct",
    "downtime",
    "election",
    "environment",
    "health",
    "interruptions",
    "isolation",
    "lead",
    "locks",
    "mistakes",
    "occurrences",
    "reads",
]
