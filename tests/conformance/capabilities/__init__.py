"""The tests of the table in docs/clients.md. Importing this package registers them."""

from . import clusters, downtime, election, environment, health, lead, locks, occurrences, reads

__all__ = [
    "clusters",
    "downtime",
    "election",
    "environment",
    "health",
    "lead",
    "locks",
    "occurrences",
    "reads",
]
