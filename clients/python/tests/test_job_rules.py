"""The rules of jobs that need lost or chosen responses, against a mock member."""

import asyncio
import unittest
from typing import Any
from unittest import mock

from member import Member
from test_outage import JumpingClock
from test_session import session_with

import tenure
from tenure.runtime.clock import SECOND

MARKER_TOKEN = 6
RELEASED = {"token": str(MARKER_TOKEN), "holder": "h", "why": "released", "ago_ms": 0}


class JobRules(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.member = Member()
        self.session = await self.enterAsyncContext(session_with(self.member))

    async def start(self, **options: Any) -> asyncio.Task[tenure.Guard]:
        """Starts an occurrence, and grants both leases."""
        job = asyncio.create_task(self.session.once_for("a", "1", ttl=300, **options))
        await (await self.member.asked("acquire")).grant(MARKER_TOKEN)
        await (await self.member.asked("get")).reply({"lease": {}})
        await (await self.member.asked("acquire")).grant()
        return job

    async def accept(self, verb: str) -> dict[str, Any]:
        """Acknowledges a report or a release, and returns its fields."""
        call = await self.member.asked(verb)
        await call.reply({"released" if verb == "release" else "done": call.body})
        return call.body

    async def test_job_ends_in_order_whatever_happens_to_its_reports(self) -> None:
        job = await self.start()
        with self.assertLogs("tenure"):
            await (await self.member.asked("report_attempt")).refuse("not_found")
            done = asyncio.create_task((await job).done())
        self.assertIn("cooldown_ms", await self.accept("release"))
        report = await self.member.asked("report_attempt")
        fields = report.body["report"]
        self.assertEqual((fields["token"], fields["outcome"]), ("7", "succeeded"))
        with self.assertLogs("tenure"):
            await report.refuse("forbidden")
            self.assertEqual((await self.accept("release"))["name"], "a")
        await done

    async def test_at_most_once_needs_proof_of_the_cooldown(self) -> None:
        cooldown, others = {"remaining_ms": 9}, RELEASED | {"token": "9"}
        for lease, starts in (
            ({"last_end": RELEASED}, False),
            ({"last_end": others, "cooldown": cooldown}, False),
            ({"last_end": RELEASED, "cooldown": cooldown}, True),
        ):
            job = await self.start(at_most_once=True)
            await self.accept("report_attempt")
            (await self.member.asked("release")).cut()
            await (await self.member.asked("release")).refuse("lost", end=RELEASED)
            await (await self.member.asked("get")).reply({"lease": lease})
            if starts:
                self.assertTrue((await job).is_held())
                continue
            self.assertEqual(
                (await self.accept("report_attempt"))["report"]["outcome"], "terminated"
            )
            await self.accept("release")
            with self.assertRaisesRegex(tenure.Unknown, "may count as done.*a/for/1"):
                await job

    async def test_close_in_an_outage_says_that_the_job_may_run_again(self) -> None:
        job = await self.start()
        await self.accept("report_attempt")
        done = asyncio.create_task((await job).done())
        await self.member.asked("release")
        with mock.patch("tenure.state._drain_seconds", return_value=0):
            await self.session.close()
        with self.assertRaisesRegex(tenure.Unknown, "may run again"):
            await done

    async def test_cooldown_is_dropped_once_its_length_has_passed(self) -> None:
        self.session.clock = clock = JumpingClock()
        job = await self.start(remember=90)
        await self.accept("report_attempt")
        done = asyncio.create_task((await job).done())
        await self.member.asked("release")
        clock.jumped = 100 * SECOND
        # The report and the marker's next release may arrive in either order.
        calls = [await self.member.calls.get() for _ in range(2)]
        [release] = [call for call in calls if call.verb == "release"]
        self.assertEqual(release.body["name"], "a/for/1")
        self.assertNotIn("cooldown_ms", release.body)
        for call in calls:
            await call.reply({"released" if call is release else "done": call.body})
        await self.accept("release")
        with self.assertRaises(tenure.Unknown):
            await done
