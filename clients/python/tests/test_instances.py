"""Each call has its own instance, until the program reads that of the session."""

from unittest import mock

from forked import forked
from server import ServerTest, SessionTest

import tenure


class Copies(ServerTest):
    def test_copies_of_a_process_share_no_grant(self) -> None:
        session = tenure.sync.connect(self.server.address)
        self.addCleanup(session.close)
        pid, forks = tenure.runtime.fork.process()

        def claim() -> str:
            # Like a resumed snapshot, this child cannot see that it is a copy.
            with (
                mock.patch("os.getpid", lambda: pid),
                mock.patch("tenure.runtime.fork._forks", forks),
            ):
                try:
                    session.claim(self.name, ttl=300)
                except tenure.Refused as no:
                    return no.code
            return "granted"

        self.assertEqual([forked(claim), forked(claim)], ["granted", "held"])


class Instances(SessionTest):
    async def test_first_read_adopts_the_instance_of_the_held_grant(self) -> None:
        job = await self.session.once_for(self.name, "1")
        with self.assertNoLogs("tenure"):
            self.assertEqual(self.session.instance, job.instance)
        await job.done()
        self.assertEqual((await self.session.claim(self.name)).instance, job.instance)

    async def test_first_read_warns_of_older_grants(self) -> None:
        guards = [await self.session.claim(f"{self.name}/{number}") for number in range(2)]
        with self.assertLogs("tenure"):
            self.assertEqual(self.session.instance, guards[1].instance)
