"""What a Spring service shows when the cluster will never give it a lock."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import rig

from .shop import BOOTS, MARKS, Replica, Shop

pytestmark = [*MARKS, pytest.mark.parametrize("boot", BOOTS)]

LIVENESS = "tenure"
READINESS = "tenureReadiness"
REPORT = "spring.main.sources=example.report.Report"


def wait_for_log(replica: Replica, text: str) -> None:
    rig.until(text, lambda: text in replica.log.read_text(), pause_min=0.5)


def test_forgotten_prefix_is_unready_before_the_first_tick(
    stack: contextlib.ExitStack, boot: str
) -> None:
    shop = Shop(stack, boot)
    replica = shop.start("a", "shop.ticks=-", prefix="")
    replica.wait_for_problem(READINESS, "shedlock/tick")
    assert "tenure.prefix" in replica.problems(READINESS)
    assert not replica.problems(LIVENESS)


def test_revoked_token_is_unready_until_its_replacement(
    stack: contextlib.ExitStack, boot: str
) -> None:
    shop = Shop(stack, boot)
    replica = shop.start("a", REPORT)
    shop.wait_for("kind = 'tick'")
    assert not replica.problems(READINESS)

    [token] = (row for row in shop.cluster.operate("token", "list").splitlines() if "shop" in row)
    shop.cluster.operate("token", "revoke", token.split()[0])
    replica.wait_for_problem(READINESS, "no endpoint accepts this client")
    replica.wait_for_problem(READINESS, 'the job "shop/report" is refused')
    wait_for_log(replica, "RefusedException: no endpoint accepts this client")
    assert not replica.problems(LIVENESS)

    ticks = shop.count("kind = 'tick'")
    shop.create_token()
    rig.until("readiness", lambda: not replica.problems(READINESS), pause_min=0.5)
    shop.wait_for("kind = 'tick'", ticks + 1)
    shop.start_job("report")
    shop.wait_for("kind = 'report'")


def test_restored_cluster_needs_a_restart(stack: contextlib.ExitStack, boot: str) -> None:
    shop = Shop(stack, boot)
    # After a restore, a lock that is in the backup stays blocked for its limit.
    replica = shop.start("a", "shop.limit=10s")
    shop.wait_for("kind = 'tick'")

    cluster = shop.cluster
    cluster.operate("backup", "backup")
    cluster.kill()
    restore = ("restore", "backup", "--from=1", "--folder=restored", "--keep-tokens")
    rig.run_tenure(*restore, "--allow-volatile-data", cwd=cluster.folder)
    [member] = cluster.members
    member.flags[member.flags.index("--config=1/tenure.toml")] = "--config=restored/tenure.toml"
    cluster.start()

    replica.wait_for_problem(LIVENESS, "restart the program")
    wait_for_log(replica, "OtherClusterException")
    replica.stop()
    cluster.operate("members", "resume-grants")
    ticks = shop.count("kind = 'tick'")
    shop.start("b")
    shop.wait_for("kind = 'tick'", ticks + 1)


def test_requests_fail_in_an_outage_and_leave_the_probe_its_thread(
    stack: contextlib.ExitStack, boot: str
) -> None:
    threads = stack.enter_context(ThreadPoolExecutor(10))
    shop = Shop(stack, boot)
    replica = shop.start("a", "tenure.registry.outage-timeout=2s", "server.tomcat.threads.max=4")
    shop.cluster.kill()
    assert {status for status, _ in threads.map(replica.get, ["/order"] * 10)} == {500}
    assert not replica.problems(LIVENESS) + replica.problems(READINESS)

    shop.cluster.start()
    rig.until("an order", lambda: replica.get("/order")[0] == 200, pause_min=0.5)
    assert shop.count("kind = 'order'") == 1
