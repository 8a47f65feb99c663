"""The health of a session, a service, or an election's candidate."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Health:
    """The result of `health()`."""

    #: False if a restart of the program would help.
    healthy: bool
    leading: bool
    #: The state in words, for people.
    reason: str
    #: Whether the session has a connection to a member.
    connected: bool = False
