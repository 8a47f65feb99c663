"""The cases for locks and elections. A case runs the contests of all lineups side by side."""

import base64
import concurrent.futures
import functools
import threading
from collections.abc import Callable, Mapping, Sequence

import pytest
from rig import Member, until

from ..clusters import post
from .contest import Contender, Contest
from .process import Setting
from .programs import Program

Lineups = Mapping[str, Sequence[Program]]
#: Chooses the endpoints of a contender from its program and its number in the lineup.
Placement = Callable[[Program, int], Sequence[Member]]

#: A long turn lasts this many TTLs, so that it depends on keep-alives.
LONG_TURN_TTLS = 1.5
#: Tenure's leases last 1 s and 2 % longer than their TTL, and some waiters ask only every 2 s.
HANDOVER_SECONDS_MAX = 5
#: If all programs start at once on a busy machine, the members get too little CPU time to answer
#: within the programs' timeouts.
STARTING_CONTESTS_MAX = 3


def new_contests(setting: Setting, lineups: Lineups, place: Placement) -> list[Contest]:
    def contenders(label: str) -> list[Contender]:
        return [
            Contender(program, place(program, number), f"{setting.case}-{label}", f"c{number}")
            for number, program in enumerate(lineups[label])
        ]

    return [Contest(setting, label, contenders(label)) for label in lineups]


def together(
    contests: Sequence[Contest], step: Callable[[Contest], object], at_once: int | None = None
) -> None:
    """Runs a step of each contest, by default all at once, and reports all failures."""
    with concurrent.futures.ThreadPoolExecutor(at_once or len(contests)) as threads:
        results = {contest.label: threads.submit(step, contest) for contest in contests}
    errors = {label: result.exception() for label, result in results.items()}
    failures = [f"{label}: {type(e).__name__}: {e}" for label, e in errors.items() if e]
    assert not failures, "\n".join(failures)


def play_first_round(contests: Sequence[Contest]) -> None:
    """Starts the programs, and gives each a turn."""
    together(contests, Contest.play_round, STARTING_CONTESTS_MAX)


def summary(contests: Sequence[Contest]) -> str:
    turns = sum(len(contest.judge.turns) for contest in contests)
    restarts = [f"{each.label} {each.restarts}" for each in contests if each.restarts]
    return f"{turns} turns of {len(contests)} locks; restarts: {', '.join(restarts) or 'none'}"


def await_queue(contest: Contest, member: Member) -> None:
    """Waits until each contender of a queue has its key. This only paces the test."""
    contender = contest.contenders[0]
    start = f"{contender.program.prefix}{contender.name}/"
    keys = {"key": start, "range_end": f"{start[:-1]}0"}
    request = {field: base64.b64encode(key.encode()).decode() for field, key in keys.items()}

    def is_complete() -> bool:
        contest.hold(0)
        response = post(member, "/v3/kv/range", request) or {}
        return int(response.get("count", 0)) >= len(contest.contenders)

    until(f"the waiters of {contest.label}", is_complete)


def one_round(setting: Setting, lineups: Lineups) -> str:
    """At a follower, the waiters of a queue wait, and each gets a turn."""
    follower = setting.cluster.follower()
    contests = new_contests(setting, lineups, lambda *_: [follower])
    together(contests, Contest.line_up)
    together(contests, lambda contest: await_queue(contest, follower))
    together(contests, Contest.finish_round)
    return summary(contests)


def turns_at(member: Member, setting: Setting, lineups: Lineups) -> str:
    contests = new_contests(setting, lineups, lambda *_: [member])
    play_first_round(contests)
    together(contests, Contest.line_up)
    together(contests, lambda contest: contest.hold(LONG_TURN_TTLS * setting.ttl))
    together(contests, Contest.finish_round)
    return summary(contests)


def at_leader(setting: Setting, lineups: Lineups) -> str:
    """At the leader, each contender gets its turns, and a holder outlasts its TTL."""
    return turns_at(setting.cluster.leader(), setting, lineups)


def at_follower(setting: Setting, lineups: Lineups) -> str:
    """The same at a follower."""
    return turns_at(setting.cluster.follower(), setting, lineups)


def dead_holder(setting: Setting, lineups: Lineups) -> str:
    """Each contender has another member. The holder is killed, and a waiter follows in time."""
    members = setting.cluster.members
    contests = new_contests(setting, lineups, lambda _, number: [members[number % len(members)]])

    def hand_on(contest: Contest) -> None:
        dead = contest.kill_holder()
        contest.await_holder(dead.program.ttl(setting.ttl) + HANDOVER_SECONDS_MAX)
        contest.finish_round()

    play_first_round(contests)
    together(contests, Contest.line_up)
    together(contests, hand_on)
    return summary(contests)


def kill_leader(setting: Setting, leader: Member) -> None:
    assert setting.cluster.leader() is leader, "the leader changed before the test could kill it"
    leader.kill()


def hold_through(
    fault: Callable[[], None],
    setting: Setting,
    contests: Sequence[Contest],
    must_stay: Callable[[Contender], bool],
) -> str:
    play_first_round(contests)
    together(contests, Contest.line_up)
    # The waiters need time to join their queues. A write that the fault interrupts may fail.
    together(contests, lambda contest: contest.hold(setting.ttl / 2))
    for contest in contests:
        contest.expect_fault(must_stay)
    fault()
    together(contests, lambda contest: contest.hold(LONG_TURN_TTLS * setting.ttl))
    together(contests, Contest.finish_round)
    return summary(contests)


def leader_killed(setting: Setting, lineups: Lineups) -> str:
    """The leader is killed. At a follower, holders keep their locks, and queues their waiters."""
    leader, follower = setting.cluster.leader(), setting.cluster.follower()
    contests = new_contests(setting, lineups, lambda *_: [follower])
    kill = functools.partial(kill_leader, setting, leader)
    return hold_through(kill, setting, contests, lambda contender: contender.program.queues)


def hold_at_all_members(fault: Callable[[], None], setting: Setting, lineups: Lineups) -> str:
    lineups = {label: each for label, each in lineups.items() if all(p.fails_over for p in each)}
    if not lineups:
        pytest.skip("these libraries take only one endpoint")
    contests = new_contests(setting, lineups, lambda *_: setting.cluster.members)
    return hold_through(fault, setting, contests, lambda contender: contender.program.resumes)


def own_member_killed(setting: Setting, lineups: Lineups) -> str:
    """The leader is killed under clients of all members. Holders and Go's waiters stay."""
    kill = functools.partial(kill_leader, setting, setting.cluster.leader())
    return hold_at_all_members(kill, setting, lineups)


def rolling_restart(setting: Setting, lineups: Lineups) -> str:
    """The same while the members get SIGTERM and restart in turn, which ends every stream."""

    def restart() -> None:
        for member in setting.cluster.members:
            member.restart()

    return hold_at_all_members(restart, setting, lineups)


def killed_between_turns(setting: Setting, lineups: Lineups) -> str:
    """The leader is killed while locks change hands. Calls may fail, but the turns go on."""
    cluster = setting.cluster
    leader, follower = cluster.leader(), cluster.follower()
    contests = new_contests(
        setting, lineups, lambda program, _: cluster.members if program.fails_over else [follower]
    )
    play_first_round(contests)
    is_killed = threading.Event()

    def play(contest: Contest) -> None:
        while not is_killed.is_set():
            contest.play_round()
        contest.play_round()

    def has_played(contest: Contest) -> bool:
        return len(contest.judge.turns) > len(contest.contenders)

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        playing = thread.submit(together, contests, play)
        try:
            until("a second round", lambda: all(map(has_played, contests)))
            for contest in contests:
                contest.expect_fault(must_stay=lambda _: False)
            kill_leader(setting, leader)
        finally:
            is_killed.set()
            playing.result()
    return summary(contests)
