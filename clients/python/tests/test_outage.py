"""Without a usable cluster, a session says why it waits, and its shutdown stays short."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator
from types import ModuleType
from typing import Any
from unittest import mock

from server import FreshServerTest, Server, until

import tenure
from tenure.runtime.clock import SECOND, Clock

APIS = (tenure, tenure.sync)


class JumpingClock(Clock):
    """Holder time that a test can advance."""

    jumped = 0

    def now(self) -> int:
        return super().now() + self.jumped


async def forever(_: tenure.Guard) -> None:
    await asyncio.Future()


@contextlib.asynccontextmanager
async def leading(api: ModuleType, *endpoints: str) -> AsyncIterator[tuple[tenure.Session, Any]]:
    """Runs `lead` in either API, and then closes. Yields the asyncio session and the election."""
    session = api.open(*endpoints)
    election = session.election("e", ttl=60)
    inner = session if api is tenure else session._inner
    inner.clock = JumpingClock()
    if api is tenure:
        lead = asyncio.create_task(election.lead(forever))
    else:
        lead = asyncio.create_task(asyncio.to_thread(election.lead, lambda one: one.wait_ending()))
    try:
        yield inner, election
    finally:
        election.stop()
        async with asyncio.timeout(30):
            await lead
            await (session.close() if api is tenure else asyncio.to_thread(session.close))
            await until(lambda: inner._channel.links.is_closed)


class Outage(FreshServerTest):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch("tenure.connections.failover.pause", return_value=0.01))

    async def test_warning_names_the_cause_and_repeats(self) -> None:
        secured = Server(self.stack, secured=True)
        other = Server(self.stack, secured=True)
        self.server.kill()
        self.enterContext(mock.patch.dict(os.environ))
        self.enterContext(
            mock.patch("tenure.connections.failover.OUTAGE_LOG_SECONDS", 0.05, create=True)
        )
        for ca, endpoint, cause in (
            ("", self.server.address, self.server.address),
            (other.path("ca/client.crt"), f"https://{secured.address}", "certificate is invalid"),
        ):
            os.environ["TENURE_CA"] = ca
            for api in APIS:
                with self.subTest(api=api.__name__, cause=cause), self.assertLogs("tenure") as logs:
                    async with leading(api, endpoint):
                        await until(lambda: sum(cause in line for line in logs.output) > 1)  # noqa: B023

    async def test_later_outage_is_logged_once_an_interval(self) -> None:
        self.enterContext(
            mock.patch("tenure.connections.failover.OUTAGE_LOG_SECONDS", 3_600, create=True)
        )
        async with tenure.connect(self.server.address) as session:
            with (
                self.assertLogs("tenure") as logs,
                mock.patch("tenure.connections.failover.pause", return_value=0.01) as pause,
            ):
                self.server.kill()
                wait = asyncio.create_task(session.wait("a"))
                await until(lambda: pause.call_count > 10)
                wait.cancel()
        self.assertEqual([self.server.address in line for line in logs.output], [True])

    async def test_certificates_need_a_tls_endpoint(self) -> None:
        plain = self.server.address
        for variable in ("TENURE_CA", "TENURE_CERT", "TENURE_KEY"):
            with mock.patch.dict(os.environ, {variable: "file.pem", "TENURE_ENDPOINTS": plain}):
                for api in APIS:
                    self.assertRaisesRegex(ValueError, "no endpoint uses TLS", api.connect)
                    self.assertRaisesRegex(ValueError, "no endpoint uses TLS", api.open)
                    self.assertRaisesRegex(ValueError, "no endpoint uses TLS", api.open, plain)
                async with tenure.connect(plain) as session:
                    await session.get("a")
                await asyncio.to_thread(lambda: tenure.sync.connect(plain).__enter__().close())

    async def shut_down_without_the_server(self, api: ModuleType) -> None:
        # The clock jumps over one request timeout. A second one would outlast the test.
        self.enterContext(mock.patch("tenure.state.DEADLINE_SECONDS", 600))
        self.enterContext(mock.patch("tenure.connections.failover._log"))
        async with leading(api, self.server.address) as (session, election):
            await until(lambda: any(one.term for one in tuple(session._leaderships)))
            self.server.kill()
            await until(lambda: session._channel.links.causes)
            with mock.patch.object(session._channel, "call", wraps=session._channel.call) as call:
                election.stop()
                await until(lambda: any(one.args[0] == "release" for one in call.call_args_list))
            assert isinstance(session.clock, JumpingClock)
            session.clock.jumped = 600 * SECOND

    async def test_lead_and_close_share_one_timeout(self) -> None:
        await self.shut_down_without_the_server(tenure)

    async def test_blocking_lead_and_close_share_one_timeout(self) -> None:
        await self.shut_down_without_the_server(tenure.sync)
