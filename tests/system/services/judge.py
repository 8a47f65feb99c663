"""Judges the replicas by their output alone, and by the times at which the test read it."""

import re
from dataclasses import dataclass

#: Replicas print the first two. The test adds `killed` when it has killed the leader.
LINE = re.compile(r"(leads|stopped|killed) with token (\d+)")
HANDOVER_SECONDS_MAX = 1


class Overlap(AssertionError):
    """Two replicas led at the same time."""


class StaleToken(AssertionError):
    """A term's token was not above that of the previous term."""


class SlowHandover(AssertionError):
    """The successor started too long after the old leader had learned of the end of its term."""


@dataclass(frozen=True)
class Line:
    #: The test's monotonic clock.
    at: float
    text: str


@dataclass
class Term:
    token: int
    started_at: float
    #: None while the term lasts.
    ended_at: float | None = None


def terms_of(lines: list[Line]) -> list[Term]:
    """The terms in order. Fails unless they follow each other, with rising tokens."""
    terms: list[Term] = []
    for line in lines:
        parts = LINE.fullmatch(line.text)
        assert parts, f"unexpected output: {line.text!r}"
        token, last = int(parts[2]), terms[-1] if terms else None
        if parts[1] != "leads":
            assert last and (last.token, last.ended_at) == (token, None), f"no term: {line.text}"
            last.ended_at = line.at
        elif last and last.ended_at is None:
            raise Overlap(f"token {token} leads while token {last.token} does")
        elif last and token <= last.token:
            raise StaleToken(f"token {token} leads after token {last.token}")
        else:
            terms.append(Term(token, line.at))
    return terms


def handover(learned_at: float, successor: Term) -> float:
    """The seconds from `learned_at` to the start of the successor. Fails if they are too many."""
    seconds = successor.started_at - learned_at
    if seconds > HANDOVER_SECONDS_MAX:
        raise SlowHandover(
            f"the handover took {seconds:.2f} s; the limit is {HANDOVER_SECONDS_MAX} s"
        )
    return seconds
