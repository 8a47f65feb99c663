"""The tests of the table in docs/clients.md. Importing this package registers them."""

from . import clusters, election, environment, health, lead, locks, occurrences, reads, restart

__all__ = [
    "clusters",
    "election",
    "environment",
    "health",
    "lead",
    "locks",
    "occurrences",
    "reads",
    "restart",
]
