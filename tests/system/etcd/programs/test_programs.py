"""Runs unchanged etcd clients against real clusters, and judges by what the clients saw."""

import contextlib
from collections.abc import Callable, Iterator

import pytest
from rig import PROXIES, Cluster, Tenure, run

from ..clusters import CLUSTERS, install_etcd
from . import locks, others
from .planted import planted
from .process import Setting
from .programs import HERE, LINEUPS, Access

pytestmark = pytest.mark.prepare(call=install_etcd)

TTL = 10
#: The case for CI ends no lease, and must pass on a loaded machine.
QUICK_TTL = 60
LOCK_CASES = [
    locks.at_leader,
    locks.at_follower,
    locks.dead_holder,
    locks.leader_killed,
    locks.own_member_killed,
    locks.rolling_restart,
    locks.killed_between_turns,
]
OTHER_CASES = [others.lock_command, others.observers, others.stm, others.groups, planted]


def new_access(cluster: Cluster) -> Access:
    if not isinstance(cluster, Tenure) or not cluster.is_secure:
        return Access()
    return Access(
        ca={"ETCDCTL_CACERT": str(cluster.ca)},
        password={
            "ETCDCTL_USER": "keyspace=etcd",
            "ETCDCTL_PASSWORD": cluster.new_token("programs", "app-admin", "etcd"),
        },
        certificate={"ETCDCTL_CERT": str(cluster.certificate), "ETCDCTL_KEY": str(cluster.key)},
    )


def build() -> None:
    run(HERE / "tools", "build")


#: Each cluster takes over ten minutes, and two at a time saturate two cores.
KINDS = [
    "raft",
    *(pytest.param(kind, marks=pytest.mark.search) for kind in ("postgres", "tls", "control")),
]


@pytest.fixture(scope="module", params=KINDS)
def servers(request: pytest.FixtureRequest) -> Iterator[tuple[Cluster, Access]]:
    with contextlib.ExitStack() as stack:
        cluster = CLUSTERS[request.param](stack)
        yield cluster, new_access(cluster)


@pytest.fixture
def setting(
    stack: contextlib.ExitStack, servers: tuple[Cluster, Access], case: Callable[..., str]
) -> Iterator[Setting]:
    cluster, access = servers
    # An earlier case may have killed a member.
    cluster.start()
    yield Setting(stack, cluster, access, TTL, case.__name__)
    print(cluster.logs())


def test_etcdctl_takes_turns(stack: contextlib.ExitStack) -> None:
    cluster = CLUSTERS["raft"](stack)
    stack.callback(lambda: print(cluster.logs()))
    lineups = {label: LINEUPS[label] for label in ("etcdctl-lock", "etcdctl-elect")}
    print(locks.one_round(Setting(stack, cluster, Access(), QUICK_TTL, "one_round"), lineups))


@pytest.mark.slow
def test_programs_fit_their_libraries() -> None:
    run(HERE / "tools", "vet", env=PROXIES)


@pytest.mark.slow
@pytest.mark.prepare(call=build)
@pytest.mark.parametrize("case", LOCK_CASES)
def test_locks(
    pytestconfig: pytest.Config, setting: Setting, case: Callable[[Setting, locks.Lineups], str]
) -> None:
    labels = pytestconfig.getoption("lineup") or LINEUPS
    print(case(setting, {label: LINEUPS[label] for label in labels}))


@pytest.mark.slow
@pytest.mark.prepare(call=build)
@pytest.mark.parametrize("case", OTHER_CASES)
def test_other_recipes(setting: Setting, case: Callable[[Setting], str]) -> None:
    print(case(setting))
