"""A fenced resource outlives a cluster, so a new cluster starts above the old tokens."""
# promise:fencing

import contextlib

import pytest
from rig import Member, Postgres, Starting, new_folder
from tenure.testing import Server

from .commands import STORES, claim, start

pytestmark = pytest.mark.workers(4)


def test_each_test_server_starts_above_the_last() -> None:
    tokens = []
    for _ in range(3):
        with Server() as server:
            tokens += [claim(server.endpoint, f"claim {name}") for name in "ab"]
    assert tokens == sorted(set(tokens))


@STORES
def test_each_new_cluster_starts_above_the_last(
    stack: contextlib.ExitStack, on_postgres: bool
) -> None:
    with Starting():
        server = Postgres(stack) if on_postgres else None
    places = [f"--store={server.new_database().url}" if server else "--data=data" for _ in range(4)]
    tokens = []
    for place in places:
        member = Member(stack, new_folder(stack, in_memory=True), ["--dev", place]).start()
        tokens.append(claim(member.address, "claim a"))
        member.kill()
    assert tokens == sorted(set(tokens))


def test_cluster_of_three_starts_above_an_earlier_one(stack: contextlib.ExitStack) -> None:
    earlier, later = (claim(start(stack, 3).endpoints, "claim a") for _ in range(2))
    assert earlier < later
