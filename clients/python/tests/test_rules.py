"""The pure parts: holder time, belief, reply classification, endpoints and backoff."""

import math
import unittest
from typing import Any, cast

from tenure.belief import Belief, Lost
from tenure.configuration.arguments import seconds
from tenure.configuration.endpoints import endpoint
from tenure.connections.call import Call
from tenure.connections.failover import Links, pause
from tenure.outcome import Verdict, judge
from tenure.runtime.clock import MS, SECOND, Clock
from tenure.session import connect


def grant(
    ttl_ms: int = 10_000,
    hold_ms: int = 9_000,
    extend_after_ms: int = 3_000,
    confirmed: bool = True,
    token: int = 7,
) -> dict[str, Any]:
    return {
        "namespace": "default",
        "name": "a",
        "token": token,
        "ttl_ms": ttl_ms,
        "hold_ms": hold_ms,
        "extend_after_ms": extend_after_ms,
        "confirmed": confirmed,
    }


class World:
    """Holder time on two simulated clocks."""

    def __init__(self) -> None:
        self.boottime, self.raw, self.took = 5 * SECOND, 3 * SECOND, 0
        self.clock = Clock(lambda: (self.boottime, self.raw, self.took))

    def passes(self, boottime: int, raw: int) -> int:
        self.boottime += boottime
        self.raw += raw
        return self.clock.now()


class HolderTime(unittest.TestCase):
    def test_starts_at_zero_and_follows_the_faster_clock(self) -> None:
        world = World()
        self.assertEqual(world.clock.now(), 0)
        self.assertEqual(world.passes(SECOND, 2 * SECOND), 2 * SECOND)

    def test_faster_raw_clock_counts_after_a_suspend(self) -> None:
        world = World()
        world.passes(3_600 * SECOND, 0)
        asleep = world.clock.now()
        self.assertEqual(world.passes(9 * SECOND, 10 * SECOND) - asleep, 10 * SECOND)

    def test_it_never_runs_backwards(self) -> None:
        world = World()
        before = world.passes(SECOND, SECOND)
        self.assertEqual(world.passes(-SECOND, -SECOND), before)

    def test_system_clock_advances(self) -> None:
        clock = Clock()
        first = clock.now()
        while clock.now() == first:
            pass
        self.assertLess(clock.now(), SECOND)


class Beliefs(unittest.TestCase):
    def test_belief_counts_from_the_send_time(self) -> None:
        belief = Belief(100 * MS, 900 * MS, grant())
        self.assertTrue(belief.is_held(9_100 * MS - 1))
        self.assertEqual(belief.remaining(9_000 * MS), 100 * MS)
        self.assertFalse(belief.is_held(9_100 * MS))
        self.assertEqual(belief.lost(9_100 * MS), Lost(7, "unheard"))
        self.assertEqual(belief.extend_at, 3_100 * MS)

    def test_hold_is_capped_by_ttl_and_clock_rates(self) -> None:
        self.assertEqual(Belief(0, 0, grant(hold_ms=10_000)).safe_until, 9_801 * MS)

    def test_extend_time_defaults_to_a_third_of_the_ttl(self) -> None:
        for said in (0, 9_000):
            self.assertEqual(Belief(0, 0, grant(9_000, 8_000, said)).extend_at, 3_000 * MS)

    def test_an_unconfirmed_grant_is_believed_only_after_its_extend(self) -> None:
        belief = Belief(0, 5 * MS, grant(confirmed=False))
        self.assertFalse(belief.is_held(5 * MS))
        self.assertEqual(belief.extend_at, 5 * MS)
        belief.extended(6 * MS, 8 * MS, grant())
        self.assertTrue(belief.is_held(9_006 * MS - 1))
        self.assertFalse(belief.is_held(9_006 * MS))

    def test_an_answer_out_of_order_shortens_nothing(self) -> None:
        belief = Belief(0, MS, grant())
        belief.extended(5_000 * MS, 5_001 * MS, grant())
        belief.extended(2_000 * MS, 5_002 * MS, grant())
        self.assertEqual(belief.safe_until, 14_000 * MS)

    def test_lost_grant_is_not_restored(self) -> None:
        belief = Belief(0, MS, grant())
        belief.extended(8_000 * MS, 9_000 * MS, grant())
        self.assertFalse(belief.is_held(9_000 * MS), "the answer came at the very instant")

    def test_release_is_permanent_and_keeps_its_reason(self) -> None:
        belief = Belief(0, MS, grant())
        belief.end(Lost(7, "released"))
        belief.end(Lost(7, "expired"))
        belief.extended(5 * MS, 6 * MS, grant())
        self.assertFalse(belief.is_held(7 * MS))
        self.assertEqual(belief.remaining(7 * MS), 0)
        self.assertEqual(belief.lost(99_000 * MS), Lost(7, "released"))

    def test_release_by_another_client_is_distinguished(self) -> None:
        self.assertEqual(str(Lost(7, "released")), "token 7 is lost: released")
        theirs = Lost(7, "released", end={"token": 7, "why": "released"})
        self.assertEqual(str(theirs), "token 7 is lost: released, not by this session")

    def test_refused_transfer_changes_only_the_reason(self) -> None:
        belief = Belief(0, MS, grant())
        belief.end(Lost(7, "transferred"))
        belief.gave_up("not_waiting", None)
        belief.extended(5 * MS, 6 * MS, grant())
        self.assertFalse(belief.is_held(7 * MS))
        self.assertEqual(belief.lost(7 * MS), Lost(7, "given_up", "not_waiting"))

    def test_revoked_grant_is_held_until_safe_until(self) -> None:
        belief = Belief(0, MS, grant())
        belief.doom = Lost(7, "revoked", "maintenance")
        self.assertTrue(belief.is_held(8_999 * MS))
        self.assertEqual(str(belief.lost(9_000 * MS)), "token 7 is lost: revoked: maintenance")


def problem(code: str, **details: Any) -> dict[str, Any]:
    return {"error": {"code": code, "message": "…", **details}}


def ended(why: str, ago_ms: int = 0, token: int = 7) -> dict[str, Any]:
    return problem(
        "lost", end={"token": token, "holder": "h", "why": why, "ago_ms": ago_ms, "remained_ms": 1}
    )


class ReplyClassification(unittest.TestCase):
    CLAIM = {"namespace": "default", "name": "a"}
    BY_TOKEN = {"namespace": "default", "name": "a", "token": "7"}

    def expect(
        self,
        verdict: Verdict,
        verb: str,
        reply: dict[str, Any],
        since: int | None = None,
        now: int = 10 * SECOND,
    ) -> None:
        body = self.CLAIM if verb in ("claim", "acquire", "get") else self.BY_TOKEN
        self.assertEqual(judge(verb, body, reply, since, now)[0], verdict)

    def test_a_grant_counts_whichever_attempt_won_it(self) -> None:
        self.expect(Verdict.DONE, "claim", {"granted": grant()}, since=0)

    def test_refusal_of_the_only_attempt_is_definite(self) -> None:
        self.expect(Verdict.REFUSED, "claim", problem("held"))

    def test_a_refusal_to_a_retry_proves_nothing(self) -> None:
        for code in ("held", "cooldown", "queued", "full"):
            self.expect(Verdict.UNPROVABLE, "claim", problem(code), since=0)
        self.expect(Verdict.UNPROVABLE, "extend", problem("lost"), since=0)

    def test_malformed_retry_is_refused(self) -> None:
        self.expect(Verdict.REFUSED, "claim", problem("bad_name"), since=0)

    def test_history_decides_a_retried_release(self) -> None:
        self.expect(Verdict.DONE, "release", ended("released"), since=0)
        self.expect(Verdict.REFUSED, "release", ended("expired"), since=0)
        self.expect(Verdict.DONE, "transfer", ended("transferred"), since=0)
        self.expect(Verdict.UNPROVABLE, "release", ended("released", token=6), since=0)

    def test_retried_extend_is_refused_if_the_grant_ended_first(self) -> None:
        self.expect(Verdict.REFUSED, "extend", ended("expired", ago_ms=11_000), since=0)
        self.expect(Verdict.UNPROVABLE, "extend", ended("expired", ago_ms=10_000), since=0)

    def test_caller_without_the_right_is_refused(self) -> None:
        for code in ("unauthenticated", "forbidden"):
            for verb in ("claim", "acquire", "get"):
                self.expect(Verdict.REFUSED, verb, problem(code))

    def test_queued_attempt_of_an_acquire_is_repeated(self) -> None:
        self.expect(Verdict.AGAIN, "acquire", problem("queued"))
        self.expect(Verdict.REFUSED, "claim", problem("queued"))

    def test_unavailable_is_retried(self) -> None:
        for code in (
            "overloaded",
            "late",
            "behind",
            "no_leader",
            "draining",
            "stopping",
            "disk_full",
            "disk_stalled",
        ):
            self.expect(Verdict.AGAIN, "claim", problem(code), since=0)

    def test_unknown_applies_only_to_writes(self) -> None:
        for code in ("unknown", "a_code_from_the_future"):
            self.expect(Verdict.DOUBT, "claim", problem(code))
            self.expect(Verdict.AGAIN, "get", problem(code))

    def test_mismatched_reply_is_rejected(self) -> None:
        for verb, reply in (
            ("claim", {"released": {"token": 7}}),
            ("claim", {"granted": {**grant(), "name": "b"}}),
            ("claim", {"granted": {**grant(), "hold_ms": None}}),
            ("claim", {"error": {}}),
            ("extend", {"granted": grant(token=8)}),
            ("release", {"released": {"token": 8}}),
            ("release", {}),
        ):
            self.expect(Verdict.NONSENSE, verb, reply)


class BadArguments(unittest.TestCase):
    def test_invalid_duration_names_the_argument(self) -> None:
        for wrong, kind in (
            ("15s", TypeError),
            (None, TypeError),
            (True, TypeError),
            (-1, ValueError),
            (math.nan, ValueError),
        ):
            with self.assertRaisesRegex(kind, rf"^ttl is {wrong!r}: give seconds .*ttl=15"):
                seconds("ttl", cast(float, wrong))
        self.assertEqual([seconds("ttl", good) for good in (0, 1.5, 20)], [0, 1.5, 20])

    def test_endpoints_must_be_strings(self) -> None:
        for wrong in (None, ["a:1", 7400], 7400):
            with self.assertRaisesRegex(TypeError, r"must be a string.*connect\("):
                connect(cast(str, wrong))
        with self.assertRaisesRegex(ValueError, "at least one endpoint"):
            connect([])


class Connecting(unittest.TestCase):
    def test_endpoints_are_read_as_users_write_them(self) -> None:
        for text, read in (
            ("localhost", "localhost:7400"),
            ("localhost:1", "localhost:1"),
            ("http://a.b:7401/", "a.b:7401"),
            ("ws://[::1]", "[::1]:7400"),
            (" [::1]:9 ", "[::1]:9"),
            ("https://a", "https://a:7400"),
            ("wss://[::1]:1/", "https://[::1]:1"),
            ("https://a:443/tenure/", "https://a:443/tenure"),
            ("[::1]/a/b-1", "[::1]:7400/a/b-1"),
        ):
            self.assertEqual(endpoint(text), read)
        for text in (
            "",
            "a:0",
            "a:65536",
            "a:x",
            "::1",
            "ftp://a",
            "a/b?c",
            "a/../b",
            "a b:1",
            "//a",
        ):
            with self.assertRaises(ValueError, msg=text):
                endpoint(text)

    def test_backoff_doubles_and_is_capped_by_the_ttl(self) -> None:
        for tries, most in ((1, 0.25), (2, 0.5), (3, 1.0), (6, 8.0), (7, 10.0), (4_000, 10.0)):
            for _ in range(50):
                self.assertTrue(most / 2 <= pause(tries, None) <= most)
                self.assertLessEqual(pause(tries, 4.0), 0.5)

    def test_ttl_caps_the_attempt_timeout_of_extends_only(self) -> None:
        links = Links(["a:1"], None, None, lambda: None)
        for _ in range(2):
            links.responses.record(60.0)
        for verb, ttl, most in (
            ("extend", 4, 1),
            ("extend", 60, 15),
            ("claim", 4, 5),
            ("release", 60, 5),
        ):
            call = Call(links, Clock(), verb, {}, ends=None, ttl=ttl)
            self.assertEqual(call._next_hedge_delay(), most * SECOND, (verb, ttl))
