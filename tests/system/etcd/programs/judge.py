"""Judges the turns of one lock by what its holders printed, and by the test's own clock.

A turn starts when the test reads `holds`. It ends just before the test asks for the release, or
kills the holder. The program believes that it holds the lock for all of that time, so a delay of
the test can hide an overlap but cannot cause one.
"""

import math
from dataclasses import dataclass


class Overlap(AssertionError):
    """Two programs were in the critical section at the same time."""


class StaleToken(AssertionError):
    """A holder's create revision was not above that of an earlier holder."""


class Stall(AssertionError):
    """The lock was not handed on in time."""


class Dropout(AssertionError):
    """A program exited, although it should have kept its lock or its place in the queue."""


@dataclass
class Turn:
    holder: str
    #: The create revision of the holder's key. tooz does not report it.
    token: int | None
    started_at: float
    ended_at: float = math.inf


class Judge:
    def __init__(self) -> None:
        self.turns: list[Turn] = []

    def start_turn(self, turn: Turn) -> None:
        if self.turns:
            last = self.turns[-1]
            if turn.started_at < last.ended_at:
                raise Overlap(f"{turn.holder} holds the lock while {last.holder} does")
            if turn.token is not None and last.token is not None and turn.token <= last.token:
                raise StaleToken(f"{turn.holder} has token {turn.token}, after {last.token}")
        self.turns.append(turn)

    def end_turn(self, at: float) -> None:
        self.turns[-1].ended_at = at
