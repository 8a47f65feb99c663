"""The rolling moves from ShedLock's JDBC provider and from RedisLockRegistry.

All replicas tick and take an order at the same instants. The database's records judge them.
"""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import rig

from .shop import BOOTS, MARKS, Replica, Shop

pytestmark = MARKS

ORDERS = "shop.orders=* * * * * *"
OLD_STORES = "spring.profiles.active=old-stores"
BRIDGES = ("tenure.bridge.shedlock=true", "tenure.bridge.lock-registry=true")

EARLIER = "SELECT FROM sections other WHERE other.id < sections.id AND other.kind = sections.kind"
REPEATED_TICK = f"kind = 'tick' AND EXISTS ({EARLIER} AND other.key = sections.key)"
OVERLAPPING_ORDER = f"kind = 'order' AND EXISTS ({EARLIER} AND other.ended > sections.began)"


def compete(shop: Shop, *replicas: Replica, rounds: int = 10) -> None:
    """Waits for that many more ticks, and for as many orders of each replica."""
    is_new = f"id > {shop.count('true')}"
    shop.wait_for(f"{is_new} AND kind = 'tick'", rounds)
    for replica in replicas:
        shop.wait_for(f"{is_new} AND kind = 'order' AND replica = '{replica.name}'", rounds)


@pytest.mark.parametrize("boot", BOOTS)
def test_two_deployments_keep_exclusion(stack: contextlib.ExitStack, boot: str) -> None:
    shop = Shop(stack, boot)
    # Without the starter, a shutdown can cut off a section, and leave its lock to expire.
    old = shop.start("old", ORDERS, OLD_STORES, "shop.limit=20s", has_starter=False)
    bridge = shop.start("bridge", ORDERS, OLD_STORES, *BRIDGES)
    compete(shop, old, bridge)
    old.stop()
    compete(shop, bridge, rounds=2)
    new = shop.start("new", ORDERS)
    compete(shop, bridge, new)
    bridge.stop()
    compete(shop, new, rounds=2)
    new.stop()

    assert shop.count("ended IS NULL AND replica <> 'old'") == 0
    assert shop.count(REPEATED_TICK) == 0
    assert shop.count(OVERLAPPING_ORDER) == 0


def test_one_deployment_breaks_both_rules(stack: contextlib.ExitStack) -> None:
    shop = Shop(stack, BOOTS[0])
    shop.start("old", ORDERS, OLD_STORES, has_starter=False)
    shop.start("new", ORDERS)
    shop.wait_for(REPEATED_TICK)
    shop.wait_for(OVERLAPPING_ORDER)


def test_job_respects_the_scheduler_lock_of_an_old_replica(stack: contextlib.ExitStack) -> None:
    shop = Shop(stack, BOOTS[0])
    shop.database.query("INSERT INTO closed_gates VALUES ('tick')")
    old = shop.start("old")
    shop.start("new", "shop.ticks=-", "spring.main.sources=example.report.MovedTick")
    shop.wait_for("kind = 'tick'")
    shop.start_job("tick")
    rig.until("the run's end", lambda: "succeeded" in shop.cluster.operate("jobs"), pause_min=0.5)
    assert shop.count("kind = 'job'") == 0

    shop.database.query("DELETE FROM closed_gates")
    old.stop()
    rig.until("the cooldown's end", lambda: not shop.lease("shedlock/tick").get("cooldown"))
    shop.start_job("tick")
    shop.wait_for("kind = 'job'")


@pytest.mark.parametrize("boot", BOOTS)
def test_renewal_reports_a_loss_through_the_bridge(stack: contextlib.ExitStack, boot: str) -> None:
    threads = stack.enter_context(ThreadPoolExecutor())
    shop = Shop(stack, boot)
    shop.database.query("INSERT INTO closed_gates VALUES ('order')")
    replica = shop.start("bridge", OLD_STORES, *BRIDGES)
    order = threads.submit(replica.get, "/order")
    stack.callback(shop.database.query, "DELETE FROM closed_gates")
    shop.wait_for("kind = 'order'")
    assert replica.get("/renew")[0] == 200

    shop.cluster.operate("revoke", "shop/order", "--now")
    assert replica.get("/renew")[0] == 500
    shop.database.query("DELETE FROM closed_gates")
    assert order.result()[0] == 500
