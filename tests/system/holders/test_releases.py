"""Only its holder releases a program's grant."""
# promise:one-believer

import contextlib

import pytest

from .commands import STORES, attempt, claim, hold, spawn, start

pytestmark = pytest.mark.workers(4)


@STORES
def test_operator_cannot_release_the_grant_of_a_program(
    stack: contextlib.ExitStack, on_postgres: bool
) -> None:
    cluster = start(stack, 3, on_postgres=on_postgres)
    member = cluster.follower()

    def assert_refused() -> None:
        token = member.ask("/v1/leases/default/job")["held"]["token"]
        for flags in ("", "--cooldown 1m"):
            release = attempt(member.address, f"release job --token {token} {flags}")
            assert release.returncode == 1 and "tenure revoke" in release.stderr, release.stderr
        assert member.ask("/v1/leases/default/job")["held"]["token"] == token

    first = hold(stack, member.address, "job")
    assert_refused()
    standby = spawn(stack, member.address, "job")
    standby.wait_until(lambda output: "waiting" in output)
    first.stop()
    standby.wait_until(lambda output: "working" in output)
    assert_refused()


def test_script_releases_its_grant_by_the_token(stack: contextlib.ExitStack) -> None:
    cluster = start(stack, 3)
    member = cluster.follower()
    tokens = {
        "a": claim(member.address, "claim a --instance 7 --seq 1"),
        "b": claim(member.address, "claim b other"),
        "c": claim(member.address, "acquire c --value v"),
        "d/0": claim(member.address, "acquire d --slots 2 --value v"),
        "e": member.ask("/v1/claim", {"name": "e", "holder": "curl"})["token"],
    }
    for name, token in tokens.items():
        release = attempt(member.address, f"release {name} --token {token}")
        assert release.returncode == 0, release.stderr
