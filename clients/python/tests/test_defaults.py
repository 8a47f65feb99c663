"""The defaults from the environment, and the forms of calls and arguments."""

import asyncio
import contextvars
import os
import socket
from datetime import timedelta
from unittest import mock

from member import Member
from server import SessionTest
from test_session import session_with

import tenure


class Defaults(SessionTest):
    async def holder(self, client: str | None = None, call: str | None = None) -> str:
        async with (
            tenure.open(holder=client) as session,
            session.hold(self.name, holder=call) as guard,
        ):
            return guard.holder

    async def test_order_of_holder_names(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, TENURE_ENDPOINTS=self.server.address))
        os.environ.pop("TENURE_HOLDER", None)
        self.assertRegex(await self.holder(), rf"^.+:{os.getpid()}:[0-9a-f]{{8}}$")
        os.environ["TENURE_HOLDER"] = "variable"
        found = [
            await self.holder(),
            await self.holder("client"),
            await self.holder("client", "call"),
        ]
        self.assertEqual(found, ["variable", "client", "call"])
        os.environ["TENURE_HOLDER"] = ""
        with self.assertRaisesRegex(ValueError, "TENURE_HOLDER"):
            await self.holder()
        self.assertEqual(await self.holder(call="call"), "call")

    async def test_endpoints_as_a_list_or_a_variable(self) -> None:
        async with tenure.connect([self.server.address, self.server.address]) as session:
            await session.get(self.name)
        with mock.patch.dict(os.environ, TENURE_ENDPOINTS=""):
            self.assertRaisesRegex(ValueError, "TENURE_ENDPOINTS", tenure.connect)

    async def test_opened_sessions_wait_for_the_cluster(self) -> None:
        self.server.kill()
        blocking = tenure.sync.connect(self.server.address)
        self.addAsyncCleanup(asyncio.to_thread, blocking.close)
        async with tenure.open(self.server.address) as session:
            hold = asyncio.create_task(session.hold(self.name))
            campaign = asyncio.create_task(
                asyncio.to_thread(blocking.election(f"{self.name}/2").campaign)
            )
            with self.assertRaises(tenure.Unavailable):
                await session.claim(f"{self.name}/3", within=0.3)
            self.server.start()
            self.assertTrue((await hold).is_held() and (await campaign).is_held())

    async def test_async_with_and_timedelta_in_every_call(self) -> None:
        session, name, minute = self.session, self.name, timedelta(minutes=1)
        async with (
            session.hold(f"{name}/1", ttl=minute, timeout=minute) as guard,
            session.claim(f"{name}/2", within=minute) as claimed,
            session.once_for(f"{name}/3", "1", remember=minute),
            session.hold_all([f"{name}/4", f"{name}/5"], timeout=minute),
            session.claim_all([f"{name}/6"], within=minute),
        ):
            self.assertEqual((guard.ttl, await session.count(prefix=name)), (60, 7))
            await claimed.release(cooldown=minute)
        self.assertEqual(await session.count(prefix=name), 0)
        self.assertIsNotNone((await session.get(claimed.name)).cooldown)
        await session.wait(guard.name, timeout=minute)

    async def test_mocks_still_see_async_methods(self) -> None:
        await mock.create_autospec(tenure.Session, instance=True).hold("a")

    async def test_handler_of_a_socket_from_a_block_can_wait(self) -> None:
        held: asyncio.Future[tenure.Guard] = asyncio.Future()

        async def handle(_: object, writer: asyncio.StreamWriter) -> None:
            writer.close()
            hold = self.session.hold(self.name)
            held.set_result(await asyncio.create_task(hold, context=contextvars.Context()))

        async with self.session.hold(self.name):
            listener = await asyncio.start_server(handle, "127.0.0.1")
            self.addCleanup(listener.close)
            socket.create_connection(listener.sockets[0].getsockname()).close()
            await self.queued(self.name)
        self.assertTrue((await held).is_held())

    async def test_cancelled_claim_frees_the_lease_at_its_response(self) -> None:
        member = Member()
        async with session_with(member) as session:
            claim = asyncio.create_task(session.claim("a", within=60))
            call = await member.asked("claim")
            claim.cancel()
            await asyncio.wait([claim])
            await call.grant()
            await member.asked("release")

    def test_unknown_outcome_does_not_say_that_nothing_was_done(self) -> None:
        error = tenure.Unknown(1, {"code": "overloaded", "message": "Nothing was done"})
        self.assertNotIn("Nothing was done", str(error))
