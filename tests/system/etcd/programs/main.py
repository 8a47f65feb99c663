"""Runs unchanged etcd clients against real clusters, and judges by what the clients saw."""

import argparse
import contextlib
import functools
import sys
import time
from collections.abc import Callable, Mapping

import locks
import others
from clusters import CLUSTERS, Cluster, Tenure
from planted import planted
from process import Setting
from programs import LINEUPS, Access

Case = Callable[[Setting], str]

TTL = 10
#: The quick case ends no lease, and must pass on a loaded machine.
QUICK_TTL = 60
TARGETS = {name: CLUSTERS[name] for name in ("raft", "postgres", "etcd")}
TARGETS["tls"] = lambda stack: Tenure(stack, 3, secure=True)
LOCK_CASES = {
    "at-leader": locks.at_leader,
    "at-follower": locks.at_follower,
    "dead-holder": locks.dead_holder,
    "leader-killed": locks.leader_killed,
    "own-member-killed": locks.own_member_killed,
    "rolling-restart": locks.rolling_restart,
    "killed-between-turns": locks.killed_between_turns,
}
OTHER_CASES: dict[str, Case] = {
    "lock-command": others.lock_command,
    "observers": others.observers,
    "stm": others.stm,
    "groups": others.groups,
    "planted": planted,
}


def parse_options() -> argparse.Namespace:
    cases = LOCK_CASES | OTHER_CASES
    parser = argparse.ArgumentParser(
        prog="run programs",
        description=__doc__,
        epilog="cases:\n" + "\n".join(f"  {name:22}{cases[name].__doc__}" for name in cases),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = functools.partial(parser.add_argument, nargs="+", metavar="NAME")
    add("--cluster", choices=TARGETS, help="raft, postgres, tls, or etcd as the control")
    add("--case", choices=cases, default=list(cases), help="all by default")
    add("--lineup", choices=LINEUPS, default=list(LINEUPS), help=", ".join(LINEUPS))
    parser.add_argument("--quick", action="store_true", help="only etcdctl, at a follower")
    return parser.parse_args()


def new_access(cluster: Cluster) -> Access:
    if not isinstance(cluster, Tenure) or not cluster.members[0].tls:
        return Access()
    return Access(
        ca={"ETCDCTL_CACERT": str(cluster.ca)},
        password={
            "ETCDCTL_USER": "keyspace=etcd",
            "ETCDCTL_PASSWORD": cluster.new_token("programs"),
        },
        certificate={"ETCDCTL_CERT": str(cluster.certificate), "ETCDCTL_KEY": str(cluster.key)},
    )


def run(target: str, cases: Mapping[str, Case], ttl: int) -> int:
    """Runs the cases on one cluster, and returns the number of failures."""
    failures = 0
    with contextlib.ExitStack() as servers:
        cluster = TARGETS[target](servers)
        access = new_access(cluster)
        for name, case in cases.items():
            # An earlier case may have killed a member.
            cluster.start()
            started_at = time.monotonic()
            with contextlib.ExitStack() as programs:
                try:
                    verdict, details = "ok", case(Setting(programs, cluster, access, ttl, name))
                except (AssertionError, TimeoutError) as error:
                    verdict, details = "FAILED", f"\n{error}\n{cluster.logs()}"
                    failures += 1
            seconds = time.monotonic() - started_at
            print(f"{verdict:6} {target:8} {name:21} {seconds:5.1f} s  {details}", flush=True)
    return failures


def main() -> int:
    options = parse_options()
    cases: dict[str, Case]
    if options.quick:
        lineups = {label: LINEUPS[label] for label in ("etcdctl-lock", "etcdctl-elect")}
        cases = {"one-round": functools.partial(locks.one_round, lineups=lineups)}
        failures = [run(target, cases, QUICK_TTL) for target in options.cluster or ["raft"]]
    else:
        lineups = {label: LINEUPS[label] for label in options.lineup}
        cases = {name: functools.partial(LOCK_CASES[name], lineups=lineups) for name in LOCK_CASES}
        cases = {name: (cases | OTHER_CASES)[name] for name in options.case}
        targets = options.cluster or ["raft", "postgres", "tls"]
        failures = [run(target, cases, TTL) for target in targets]
    return 1 if any(failures) else 0


if __name__ == "__main__":
    sys.exit(main())
