"""What a pool meets. Each event begins and ends with even shares, and returns its figures."""

import os
import signal
import time
from dataclasses import replace

from rig import until

from .fleet import Fleet
from .judge import Figures, faults, figures, mixed_counts


def _outcome(fleet: Fleet, since: float) -> Figures:
    fleet.settle()
    assert faults(fleet.terms()) == []
    return figures(fleet.terms(), since)


def begin(fleet: Fleet, workers: int) -> None:
    for _ in range(workers):
        fleet.start()
    _outcome(fleet, 0)


def join(fleet: Fleet, workers: int = 1) -> Figures:
    """The time counts from the first waiter, so it leaves out the start of a process."""
    newcomers = [fleet.start() for _ in range(workers)]
    until("a waiter", lambda: fleet.waiters().keys() & {it.name for it in newcomers})
    return _outcome(fleet, time.time())


def kill(fleet: Fleet) -> Figures:
    since = time.time()
    fleet.kill(fleet.serving[0])
    return _outcome(fleet, since)


def replace_all(fleet: Fleet) -> Figures:
    """Each new worker gets its share before an old one stops."""
    since = time.time()
    for old in list(fleet.serving):
        fleet.start()
        fleet.settle()
        fleet.stop(old)
        fleet.settle()
    return _outcome(fleet, since)


def change_count(fleet: Fleet, count: int) -> float:
    """A rolling deployment. Returns the seconds from the last old work until all new shards run."""
    since = time.time()
    fleet.options = replace(fleet.options, count=count)
    for old in list(fleet.serving):
        fleet.await_waiter(fleet.start())
        fleet.stop(old)
    fleet.settle()
    terms = fleet.terms()
    assert faults(terms) + mixed_counts(terms) == []
    new = [term for term in terms if term.count == count and term.start > since]
    firsts = [min(term.start for term in new if term.slot == slot) for slot in range(count)]
    return max(firsts) - max(term.end for term in terms if term.count != count)


def cut_off(fleet: Fleet) -> Figures:
    """One worker knows only a follower, which freezes. The others know all members."""
    member = fleet.cluster.follower()
    victim = fleet.start(member.address)
    fleet.settle()
    since = time.time()
    os.kill(member.pid, signal.SIGSTOP)
    try:
        fleet.serving.remove(victim)
        found = _outcome(fleet, since)
        victim.kill()
    finally:
        os.kill(member.pid, signal.SIGCONT)
    fleet.settle()
    return found


def kill_leader(fleet: Fleet) -> Figures:
    since = time.time()
    fleet.cluster.leader().kill()
    # By now, a worker that had not reached the new leader would have lost its shards.
    time.sleep(fleet.options.ttl_ms / 1_000 + 2)
    found = _outcome(fleet, since)
    fleet.cluster.start()
    return found


def hand_over_all(fleet: Fleet) -> float:
    """Stops all workers but a new one. Returns the longest time that a shard had no worker."""
    old = list(fleet.serving)
    fleet.start()
    fleet.settle()
    since = time.time()
    for replica in old:
        fleet.stop(replica)
    return _outcome(fleet, since).longest_gap
