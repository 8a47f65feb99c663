"""The health of an election's candidate."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Health:
    """The result of `election.health()`."""

    #: False if a restart of the program would help.
    healthy: bool
    leading: bool
    #: The state in words, for people.
    reason: str
    #: Whether the session has a connection to a member.
    connected: bool = False
