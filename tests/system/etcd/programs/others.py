"""The cases for programs that do not take turns: observers, transactions, groups and commands."""

import concurrent.futures
import subprocess
import time
from collections.abc import Sequence

from rig import WAIT_SECONDS_MAX, until

from .contest import Contender
from .locks import HANDOVER_SECONDS_MAX, LONG_TURN_TTLS, kill_leader, new_contests
from .process import Process, Setting
from .programs import ELECTORS, ETCDCTL, ETCDCTL_LOCK, OBSERVERS, STM, tooz

TRANSACTIONS = 25


def lock_command(setting: Setting) -> str:
    """`etcdctl lock NAME COMMAND` passes a rising token in, and the command's exit code out."""
    script = 'echo "$ETCD_LOCK_REV"; exit 7'
    tokens = []
    for member in setting.cluster.members:
        done = subprocess.run(
            [*ETCDCTL, "lock", setting.case, "--", "sh", "-c", script],
            env=ETCDCTL_LOCK.environment(setting.access, [member], setting.ttl),
            capture_output=True,
            text=True,
            timeout=WAIT_SECONDS_MAX,
            check=False,
        )
        assert done.returncode == 7, done
        tokens.append(int(done.stdout))
    assert tokens == sorted(set(tokens)), f"the tokens do not rise: {tokens}"
    return f"tokens {tokens}"


def observers(setting: Setting) -> str:
    """Each library's observer sees each library's leader, before and after the leader's kill."""
    leader, follower = setting.cluster.leader(), setting.cluster.follower()
    [contest] = new_contests(setting, {"election": ELECTORS}, lambda *_: [follower])
    name = contest.contenders[0].name
    processes = [Process(setting, program, [follower], name, "") for program in OBSERVERS]

    def expect(elected: Contender) -> None:
        if elected.value in previous:
            return
        for process in processes:
            # A campaign starts with this value. Node's observer reports a new leader twice.
            while (value := process.next_line()) != elected.value:
                assert value in ("candidate", *previous), process.describe(f"saw {value!r}")
        previous[:] = [elected.value]

    def play_round() -> None:
        # If several campaigns begin at once in an empty election, Node's observer takes the last
        # for the leader, also at etcd.
        expect(contest.admit(contest.contenders[0]))
        contest.line_up()
        contest.finish_round(expect)

    previous: list[str] = []
    play_round()
    kill_leader(setting, leader)
    setting.cluster.leader()
    play_round()
    return f"{len(processes)} observers saw {len(contest.judge.turns)} leaders"


def transact(processes: Sequence[Process]) -> list[str]:
    """Runs transactions in all processes at once, and returns the outcomes."""

    def run(process: Process) -> list[str]:
        for _ in range(TRANSACTIONS):
            process.request()
        return [process.next_line() for _ in range(TRANSACTIONS)]

    with concurrent.futures.ThreadPoolExecutor(len(processes)) as threads:
        return [outcome for outcomes in threads.map(run, processes) for outcome in outcomes]


def check_counts(outcomes: Sequence[str]) -> None:
    """Fails if a transaction read a torn state, or if an increment was lost or repeated."""
    assert "torn" not in outcomes, "a transaction read accounts of different revisions"
    counts = [int(each.removeprefix("counted ")) for each in outcomes if each != "unknown"]
    assert len(set(counts)) == len(counts), f"two transactions counted the same: {sorted(counts)}"
    assert max(counts) <= len(outcomes), f"{len(outcomes)} transactions counted to {max(counts)}"


def stm(setting: Setting) -> str:
    """Go's transactions at all members lose no update, also while the leader is killed."""
    cluster = setting.cluster
    leader = cluster.leader()
    # With several endpoints, a read at the first read's revision may reach a member that is behind.
    processes = {each: Process(setting, STM, [each], setting.case, "") for each in cluster.members}
    before = transact(list(processes.values()))
    assert "unknown" not in before, "\n".join(each.describe("") for each in processes.values())
    survivors = [process for member, process in processes.items() if member is not leader]
    for process in survivors:
        process.request()
        process.request()
    # One transaction of each process has ended, and the next one is running.
    before += [process.next_line() for process in survivors]
    kill_leader(setting, leader)
    during = [process.next_line() for process in survivors]
    cluster.leader()
    after = transact(survivors)
    assert "unknown" not in after, "\n".join(each.describe("") for each in survivors)
    check_counts(before + during + after)
    return f"{len(before + during + after)} transactions, {during.count('unknown')} unknown"


def groups(setting: Setting) -> str:
    """A tooz group keeps its members through the leader's kill, and loses a killed one in time."""
    leader, follower = setting.cluster.leader(), setting.cluster.follower()
    pairs = [
        [Process(setting, each, [follower], f"{setting.case}-{each.label}", name) for name in "ab"]
        for each in tooz("group")
    ]

    def all_see(expected: str) -> bool:
        for first, _ in pairs:
            first.request()
        seen = [first.next_line() for first, _ in pairs]
        return seen == [expected] * len(pairs)

    until("both members", lambda: all_see("a b"))
    kill_leader(setting, leader)
    killed_at = time.monotonic()
    setting.cluster.leader()
    while time.monotonic() < killed_at + LONG_TURN_TTLS * setting.ttl:
        assert all_see("a b"), "a live member left its group"
        time.sleep(0.5)
    for _, second in pairs:
        second.kill()
    killed_at = time.monotonic()
    until("the killed members to leave", lambda: all_see("a"))
    seconds = time.monotonic() - killed_at
    assert seconds <= setting.ttl + HANDOVER_SECONDS_MAX, f"they left after {seconds:.1f} s"
    return f"the killed members left after {seconds:.1f} s"
