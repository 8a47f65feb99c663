"""The keys and the arguments of named occurrences. These tests need no server."""

import unittest
from datetime import UTC, datetime, timedelta
from typing import Any

import tenure
from tenure.scheduling.occurrence import Occurrence, Unit
from tenure.testing import FakeGuard

DAY = 86_400


class Keys(unittest.IsolatedAsyncioTestCase):
    def test_other_spellings_give_the_same_key(self) -> None:
        at = datetime(2026, 12, 26, 3, 20, tzinfo=UTC)
        self.assertEqual(tenure.occurrence_key(timedelta(minutes=15), at), "2026-12-26T03:15Z")
        self.assertEqual(tenure.occurrence_key("Month", at), "2026-12")
        self.assertEqual(tenure.occurrence_key("HOUR", at), "2026-12-26T03:00Z")
        self.assertEqual(tenure.occurrence_key("minute", at), "2026-12-26T03:20Z")

    def test_default_memory_is_ten_units_and_at_least_an_hour(self) -> None:
        remembered = [Unit.of(unit).remember_seconds for unit in (60, 900, "day", "month")]
        self.assertEqual(remembered, [3_600, 9_000, 10 * DAY, 310 * DAY])

    def test_marker_is_measured_in_composed_bytes(self) -> None:
        longest = "u\u0308" * 125
        self.assertEqual(len(Occurrence.of("a", longest, 1, False, False).marker.encode()), 256)
        self.assertRaisesRegex(ValueError, "257", Occurrence.of, "ab", longest, 1, False, False)

    async def test_wrong_arguments_are_named_without_a_cluster(self) -> None:
        session: Any = tenure.Session([])
        units = ("15m", "", 0, 0.5, 1.5, 7, 2 * DAY, True, None)
        for argument, call in (
            *(("unit", session.once_each("a", unit)) for unit in units),
            *(("key", session.once_for("a", key)) for key in ("", " \t", "k" * 251, None)),
            *(("remember", session.once_for("a", "k", remember=s)) for s in (0.9, 367 * DAY, "1h")),
        ):
            with self.assertRaisesRegex((TypeError, ValueError), f"^{argument} "):
                await call

    def test_fake_guard_has_a_key(self) -> None:
        self.assertEqual(FakeGuard(occurrence="v1").occurrence, "v1")
