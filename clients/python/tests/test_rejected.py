"""Calls fail if every endpoint belongs to another cluster, or refuses the credential."""

import asyncio
import contextlib
import os
import unittest
from collections.abc import Awaitable
from unittest import mock

import rig
from member import Member
from server import Server, until
from test_session import guarded, session_with

import tenure


async def forever(_: tenure.Guard) -> None:
    await asyncio.Future()


async def errors_of(*calls: Awaitable[object]) -> list[object]:
    return await asyncio.wait_for(asyncio.gather(*calls, return_exceptions=True), 30)


class Rejected(unittest.IsolatedAsyncioTestCase):
    async def test_waiting_calls_fail_in_another_cluster(self) -> None:
        member = Member("old")
        async with session_with(member) as session:
            election = session.election("e")
            lead = asyncio.create_task(election.lead(forever))
            await (await member.asked("acquire")).grant(ttl_ms=300_000)
            call = await member.asked("get")
            member.welcome["cluster"] = "new"
            with self.assertLogs("tenure"):
                call.cut()
                errors = await errors_of(
                    lead,
                    session.hold("a"),
                    session.hold("pool", slots=2),
                    session.hold_all(["b", "c"]),
                    session.once_for("d", "1"),
                    session.wait("a"),
                    session.watch(name="a"),
                    session.election("f").campaign(),
                    anext(election.observe()),
                )
            self.assertEqual({type(error) for error in errors}, {tenure.OtherCluster})
            self.assertRegex(str(errors[0]), "new.*old.*restart")
            self.assertFalse(election.health().healthy)
            with self.assertRaises(tenure.OtherCluster):
                await session.claim("g", within=0.1)

    async def test_unanswered_release_does_not_hide_the_other_cluster(self) -> None:
        member = Member("old")
        async with session_with(member) as session:
            guard = await guarded(session, member)
            guard._grant.report(tenure.Lost(guard.token, "unheard"))
            release, hold = await member.asked("release"), session.hold("a", holder="h")
            member.welcome["cluster"] = "new"
            with self.assertLogs("tenure"):
                release.cut()
                self.assertIsInstance((await errors_of(hold))[0], tenure.OtherCluster)

    async def test_lead_fails_only_if_every_member_refuses_the_credential(self) -> None:
        members = [Member(), Member()]
        async with session_with(*members) as session:
            lead = asyncio.create_task(session.election("e").lead(forever))
            for member in members:
                await (await member.asked("acquire")).refuse("unauthenticated")
            await until(lead.done)
            self.assertIsInstance(lead.exception(), tenure.Refused)

    async def test_waiting_calls_fail_after_401_from_every_endpoint(self) -> None:
        server = Server(self.enterContext(contextlib.ExitStack()), secured=True)
        tls = tenure.tls.context(ca=server.path("ca/client.crt"))
        async with tenure.open(f"https://{server.address}", tls=tls) as session:
            for error in await errors_of(session.hold("a"), session.election("e").lead(forever)):
                assert isinstance(error, tenure.Refused)
                self.assertEqual(error.code, "unauthenticated")
        with self.assertRaisesRegex(tenure.Unavailable, "401.*TENURE_CREDENTIAL"):
            async with tenure.connect(f"https://{server.address}", tls=tls):
                pass

    async def test_release_continues_after_the_token_is_replaced(self) -> None:
        cluster = rig.Tenure(self.enterContext(contextlib.ExitStack()), secure=True)
        [member], file = cluster.members, cluster.folder / "app.token"
        cluster.new_token("app", "app", "default")
        tokens = member.ask("/v1/tokens")["tokens"]
        [token_id] = [token["id"] for token in tokens if token["principal"] == "app"]
        variables = {"TENURE_CA": str(cluster.ca), "TENURE_TOKEN_FILE": str(file)}
        with mock.patch.dict(os.environ, variables):
            session = tenure.open(cluster.endpoints)
        async with session:
            guard = await session.hold("app", ttl=600)
            cluster.operate("token", "revoke", token_id)
            await until(session._channel.links.rejection)
            with (
                mock.patch("tenure.leases.grant.DEADLINE_SECONDS", 0.1),
                mock.patch("tenure.connections.channel.DEADLINE_SECONDS", 0.1),
            ):
                with self.assertRaisesRegex(tenure.Refused, "unauthenticated"):
                    await guard.release()
                # This claim outlasts the first call of the background release.
                with self.assertRaisesRegex(tenure.Refused, "unauthenticated"):
                    await session.claim("app", within=0.5)
            file.write_text(cluster.token_file.read_text())
            await until(lambda: not member.ask("/v1/leases/default/app").get("held"))
