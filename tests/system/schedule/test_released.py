"""The schedulers of 0.1.3 work beside today's, and with today's members."""

import contextlib
import time
from collections.abc import Iterator

import pytest
from rig import TENURE_BIN, Relay, Tenure, new_folder, until
from rig.builds import BUILDS
from rig.overlap import Loop, overlap

from . import nightly
from .cluster import Cluster
from .fleet import NAME, Fleet
from .judge import Run, check_completeness
from .nightly import OFFER_AGAIN_SECONDS, RECORD_START, Nightly, wait_for_clock
from .programs import (
    BINARIES,
    PACED,
    PROGRAMS,
    RELEASED,
    Programs,
    build_programs,
    build_released_binaries,
)
from .schedule import CRASH, FAILURE, SUCCESS

FULL_SECONDS = 2 * OFFER_AGAIN_SECONDS
#: With `--dev`, a scheduler polls twice a second. A busy loop would send hundreds of messages.
MESSAGES_A_SECOND_MAX = 6

pytestmark = [*BUILDS["go"], *BUILDS["node"], pytest.mark.prepare(call=build_released_binaries)]


@pytest.fixture(scope="module")
def programs() -> Iterator[Programs]:
    with contextlib.ExitStack() as stack:
        old = build_programs("0.1.3", new_folder(stack))
        yield PROGRAMS | {name: old[name.removeprefix("old-")] for name in RELEASED}


@pytest.fixture(scope="module")
def cluster() -> Iterator[Tenure]:
    with contextlib.ExitStack() as stack:
        yield Tenure(stack)


def let_succeed_on(fleet: Fleet, job: Run, holders: list[str]) -> None:
    """Fails each run until one of these replicas has taken over."""
    while job.holder not in holders:
        fleet.journal.order(job.caller, FAILURE)
        job = fleet.next_run()
    fleet.journal.order(job.caller, SUCCESS)


@overlap()
@pytest.mark.exclusive
@pytest.mark.namespaces
@pytest.mark.parametrize("store", ["raft", "postgres"])
def test_each_occurrence_succeeds_once_during_an_upgrade(programs: Programs, store: str) -> None:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, on_postgres=store == "postgres", binary=BINARIES["0.1.3"])
        fleet = Fleet(stack, cluster, programs)
        until("enough time to start", lambda: time.time() % 60 < 45)
        minutes = [(time.time() // 60 + n) * 60 for n in range(1, 5)]
        fleet.start(*programs)

        # The members are replaced during runs. The second run starts in a mixed cluster.
        for members, holders in [([0], RELEASED), ([1, 2], list(PROGRAMS))]:
            job = fleet.next_contested_run()
            for number in members:
                cluster.members[number].program = [TENURE_BIN]
                cluster.members[number].restart()
            let_succeed_on(fleet, job, holders)

        job = fleet.next_contested_run()
        _, refusal = cluster.members[0].http("POST", "/v1/jobs/run", {"name": NAME})
        assert refusal["error"]["code"] == "version"
        cluster.operate("members", "upgrade")
        let_succeed_on(fleet, job, RELEASED)

        # Without a restart, today's schedulers now give reasons, and obey their limit on attempts.
        job = fleet.next_contested_run()
        fleet.journal.order(job.caller, CRASH)
        untried = programs.keys() - {job.holder, *PACED}
        while untried:
            job = fleet.next_run()
            assert job.holder in untried
            untried.remove(job.holder)
            fleet.journal.order(job.caller, CRASH)
        cluster.wait_for_end(NAME, job)
        [record] = cluster.members[0].ask("/v1/jobs/records")["jobs"]
        for attempt in (it for it in record["attempts"] if it["occurrence"] == job.key):
            assert (attempt["token"] in record["reasons"]) == (attempt["holder"] in PROGRAMS), (
                record
            )

        # A requested run reaches the released schedulers too.
        fleet.stop(*PROGRAMS)
        cluster.members[0].ask("/v1/jobs/run", {"name": NAME, "key": job.key})
        fleet.journal.order(fleet.next_run().caller, SUCCESS)
        wait_for_clock(time.time() + OFFER_AGAIN_SECONDS)
        fleet.stop(*RELEASED)
        keys = [time.strftime("%Y-%m-%dT%H:%M", time.gmtime(minute)) for minute in minutes]
        check_completeness(fleet.journal.runs(), keys, at_most_once=False)


@overlap(9)
@pytest.mark.slow
@pytest.mark.parametrize("program", [*RELEASED, *PROGRAMS])
@pytest.mark.parametrize("room", [0, 1], ids=["no_room", "room_for_the_marker"])
def test_scheduler_outlasts_a_full_namespace_without_spinning(
    programs: Programs, cluster: Tenure, loop: Loop, program: str, room: int
) -> None:
    with contextlib.ExitStack() as stack:
        job = Nightly(stack, cluster)
        cluster.operate("namespace", "set", job.namespace, f"--leases-max={1 + room}")
        cluster.operate("claim", "other", f"--namespace={job.namespace}", "--holder=a", "--ttl=10m")
        relay = Relay()
        stack.callback(lambda: loop.run(relay.close()))
        loop.run(relay.route(cluster.endpoints))
        job.variables["TENURE_ENDPOINTS"] = relay.address
        arguments = [nightly.NAME, job.cron, "UTC", "60", "sh", "-c", RECORD_START]
        runner = job.start([*programs[program], *arguments])
        runner.wait_until(lambda _: relay.connections)

        wait_for_clock(time.time() + FULL_SECONDS)
        messages = sum(len(connection.sent) for connection in relay.connections)
        assert messages <= MESSAGES_A_SECOND_MAX * FULL_SECONDS
        assert not job.starts()

        cluster.operate("namespace", "set", job.namespace, "--defaults")
        runner.wait_until(lambda _: job.starts())
        job.outlast_next_offer()
        assert len(job.starts()) == 1
        assert job.states() == ["succeeded"]


@overlap(9)
@pytest.mark.slow
@pytest.mark.parametrize("program", [*RELEASED, *PROGRAMS])
def test_revoked_run_does_not_start_again(
    programs: Programs, cluster: Tenure, program: str
) -> None:
    with contextlib.ExitStack() as stack:
        job = Nightly(stack, cluster)
        work = f"{RECORD_START}; exec sleep 600"
        runner = job.start(
            [*programs[program], nightly.NAME, job.cron, "UTC", "600", "sh", "-c", work]
        )
        runner.wait_until(lambda _: job.starts())
        cluster.operate("revoke", nightly.NAME, f"--namespace={job.namespace}")
        until("the run has ended", lambda: job.states() not in ([], ["running"]))
        job.outlast_next_offer()
        assert len(job.starts()) == 1
