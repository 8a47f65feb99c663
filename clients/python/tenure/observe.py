"""What an observer of an election sees."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Leader:
    """The leader of an election."""

    holder: str
    token: int
    #: What the leader has published, such as its address.
    value: str | None
