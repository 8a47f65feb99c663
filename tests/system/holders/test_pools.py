"""Callers that disagree about a pool never work side by side."""
# promise:pools

import contextlib

import pytest

from .commands import STORES, attempt, hold, spawn, start

pytestmark = pytest.mark.workers(4)


@STORES
def test_another_size_waits_until_the_pool_is_unused(
    stack: contextlib.ExitStack, on_postgres: bool
) -> None:
    cluster = start(stack, 3, on_postgres=on_postgres)
    endpoints = cluster.follower().address
    first = hold(stack, endpoints, "--slots 2 gpu")
    once = attempt(endpoints, "run --slots 5 --timeout 0 gpu -- true")
    assert once.returncode != 0 and "pool of 2" in once.stderr, once.stderr

    larger = spawn(stack, cluster.endpoints, "--slots 5 gpu")
    larger.wait_until(lambda output: "in use with 2 slots" in output)
    assert "slot of 5" in attempt(endpoints, "queue gpu").stdout
    second = hold(stack, cluster.endpoints, "--slots 2 gpu")
    # The size is in the grants, so the next leader knows it.
    cluster.leader().restart()
    first.stop()
    assert attempt(endpoints, "run --slots 2 --timeout 1m gpu -- true").returncode == 0
    assert "working" not in larger.log.read_text()

    second.stop()
    larger.wait_until(lambda output: "working" in output)


@STORES
def test_pool_and_its_plain_name_refuse_each_other(
    stack: contextlib.ExitStack, on_postgres: bool
) -> None:
    endpoints = start(stack, on_postgres=on_postgres).endpoints
    slot = hold(stack, endpoints, "--slots 2 gpu")
    plain = attempt(endpoints, "run gpu -- true")
    assert plain.returncode != 0 and "--slots 2" in plain.stderr, plain.stderr
    for line in ("wait gpu", "wait gpu --timeout 0"):
        assert "pool of 2" in attempt(endpoints, line).stderr
    assert attempt(endpoints, "wait gpu/1 --timeout 0").returncode == 0
    assert attempt(endpoints, "run gpu/1 -- true").returncode == 0, "a slot by name fits any size"

    slot.stop()
    hold(stack, endpoints, "gpu")
    pooled = attempt(endpoints, "run --slots 2 gpu -- true")
    assert pooled.returncode != 0 and "single lease" in pooled.stderr, pooled.stderr
