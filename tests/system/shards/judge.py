"""Judges a pool by the times at which its workers have run each shard. Pure."""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass


@dataclass
class Term:
    """One start of one shard's work. Times are in Unix seconds."""

    worker: str
    slot: int
    token: int
    start: float
    end: float = math.inf
    #: The number of shards that the worker divides the keys by.
    count: int = 0


@dataclass(frozen=True)
class Figures:
    """What has happened since some time."""

    #: The changes of a shard's worker.
    moves: int
    #: The seconds without running work, summed over all shards, and the longest such gap.
    idle: float
    longest_gap: float
    #: The seconds until the last start.
    duration: float


def _successions(terms: list[Term]) -> Iterator[tuple[Term, Term]]:
    in_order = sorted(terms, key=lambda term: (term.slot, term.start))
    return (pair for pair in itertools.pairwise(in_order) if pair[0].slot == pair[1].slot)


def faults(terms: list[Term]) -> list[str]:
    """The shards that had two owners, or a falling token. Some clients print whole milliseconds."""
    return [
        f"{later} followed {earlier}"
        for earlier, later in _successions(terms)
        if later.start + 0.001 < earlier.end or later.token < earlier.token
    ]


def mixed_counts(terms: list[Term]) -> list[str]:
    """The terms that ran at once under different counts. Those can work on the same key."""
    return [
        f"{one} ran beside {other}"
        for one, other in itertools.combinations(terms, 2)
        if one.count != other.count
        and max(one.start, other.start) + 0.001 < min(one.end, other.end)
    ]


def figures(terms: list[Term], since: float) -> Figures:
    pairs = [pair for pair in _successions(terms) if pair[1].start >= since]
    gaps = [max(0, later.start - earlier.end) for earlier, later in pairs]
    moves = sum(earlier.worker != later.worker for earlier, later in pairs)
    last = max((later.start for _, later in pairs), default=since)
    return Figures(moves, sum(gaps), max(gaps, default=0), last - since)
