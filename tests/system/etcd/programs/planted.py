"""Shows that each check can fail. The cluster is sound here, and the test itself breaks a rule."""

import base64
import contextlib
from collections.abc import Iterator

from rig import WAIT_SECONDS_MAX

from ..clusters import post
from .contest import Contest
from .judge import Dropout, Judge, Overlap, StaleToken, Stall, Turn
from .locks import await_queue, new_contests
from .others import check_counts
from .process import Setting
from .programs import LINEUPS


@contextlib.contextmanager
def detects(fault: type[AssertionError]) -> Iterator[None]:
    try:
        yield
    except fault:
        return
    raise AssertionError(f"the checks missed a planted fault: {fault.__name__}")


def planted(setting: Setting) -> str:
    """The checks detect an overlap, a lost lease, a stall, a stale token and a lost update."""
    member = setting.cluster.leader()

    def new_contest(label: str, lineup: str = "go-lock") -> Contest:
        return new_contests(setting, {label: LINEUPS[lineup]}, lambda *_: [member])[0]

    # One contender locks another name.
    contest = new_contest("overlap")
    contest.contenders[0].name += "-other"
    with detects(Overlap):
        contest.line_up()
        contest.hold(WAIT_SECONDS_MAX)

    # The only contender loses its lease.
    for lineup in ("go-lock", "jetcd-lock"):
        contest = new_contest(f"dropout-{lineup}", lineup)
        del contest.contenders[1:]
        contest.line_up()
        start = f"{contest.contenders[0].name}/".encode()
        keys = {"key": base64.b64encode(start).decode(), "range_end": "AA==", "limit": 1}
        lease = post(member, "/v3/kv/range", keys)["kvs"][0]["lease"]
        post(member, "/v3/lease/revoke", {"ID": lease})
        with detects(Dropout):
            contest.hold(WAIT_SECONDS_MAX)

    # The test waits for less than the dead holder's lease has left.
    contest = new_contest("stall")
    contest.line_up()
    await_queue(contest, member)
    contest.kill_holder()
    with detects(Stall):
        contest.await_holder(seconds=0.5)

    judge = Judge()
    judge.start_turn(Turn("first", token=5, started_at=1, ended_at=2))
    with detects(StaleToken):
        judge.start_turn(Turn("second", token=5, started_at=3))
    # The test read this line before the first turn ended, and handles it afterwards.
    with detects(Overlap):
        judge.start_turn(Turn("second", token=6, started_at=1.5))

    for outcome in ("torn", "counted 1", "counted 3"):
        with detects(AssertionError):
            check_counts(["counted 1", outcome])
    return "each check failed as it should"
