"""Tests Juju's Python client, juju==3.5.2.1, against a real server with TLS and tokens."""

import asyncio
import contextlib
import logging
import os
import signal
import unittest
import warnings

from juju import errors
from juju.client import client
from juju.client.connection import Connection
from rig import Tenure, eventually

MODEL = "a9b1c2d3-0000-4000-8000-00000000000a"
LEADERSHIP = f"application-leadership:{MODEL}"
PATIENCE = 20.0
PAUSE = 3.0


def agent(tag):
    """The library logs in only as a user, so this substitutes an agent's tag."""

    class Agent(Connection):
        async def login(self):
            self.usertag = tag
            return await super().login()

    return Agent


class Libjuju(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        stack = self.enterContext(contextlib.ExitStack())
        self.server = Tenure(stack, secure=True, flags=["--juju"])

    def token(self, principal, role):
        scope = ("--role", role, "--namespace", LEADERSHIP)
        return self.server.operate("token", "create", principal, *scope).strip()

    async def asyncSetUp(self):
        # Debug mode would warn about the server's slow start.
        asyncio.get_running_loop().set_debug(False)
        # Hide the errors about connections that the tests break on purpose.
        logging.getLogger("juju").setLevel(logging.CRITICAL)
        warnings.filterwarnings(
            "ignore", message="coroutine 'Connection.reconnect' was never awaited"
        )

    async def connect(self, cls, password, username="x", uuid=MODEL, **more):
        connection = await cls.connect(
            endpoint=self.server.members[0].address,
            uuid=uuid,
            username=username,
            password=password,
            cacert=self.server.ca.read_text(),
            **{"retries": 0} | more,
        )
        self.addAsyncCleanup(connection.close)
        return connection

    async def unit(self, number, **more):
        token = self.token(f"mysql/{number}", "unit")
        return await self.connect(agent(f"unit-mysql-{number}"), token, **more)

    async def claim(self, connection, number, seconds=5.0):
        claim = client.ClaimLeadershipParams(
            application_tag="application-mysql", unit_tag=f"unit-mysql-{number}", duration=seconds
        )
        return await client.LeadershipServiceFacade.from_connection(connection).ClaimLeadership(
            params=[claim]
        )

    async def released(self, connection):
        facade = client.LeadershipServiceFacade.from_connection(connection)
        return await asyncio.wait_for(facade.BlockUntilLeadershipReleased(name="mysql"), PATIENCE)

    async def denied(self, connection, number):
        with self.assertRaises(errors.JujuError) as caught:
            await self.claim(connection, number)
        self.assertIn("leadership claim denied", str(caught.exception))

    async def test_units_lead_in_turn(self):
        leader, follower = await self.unit(0), await self.unit(1)
        self.assertEqual(leader.info["model-tag"], f"model-{MODEL}")
        self.assertEqual(leader.info["server-version"], "2.5.1")
        await self.claim(leader, 0)
        await self.claim(leader, 0)
        await self.denied(follower, 1)
        blocked = asyncio.ensure_future(self.released(follower))
        # A wait does not block its connection, and ends when the leader's lease expires.
        await client.PingerFacade.from_connection(follower).Ping()
        await self.denied(follower, 1)
        self.assertFalse(blocked.done())
        await blocked
        await self.claim(follower, 1)
        await self.denied(leader, 0)

    async def test_a_unit_claims_for_itself_alone(self):
        unit = await self.unit(0)
        for number, seconds, words in [
            (1, 60.0, "permission denied"),
            (0, 4.99, "invalid duration"),
            (0, 300.1, "invalid duration"),
        ]:
            with self.assertRaises(errors.JujuError) as caught:
                await self.claim(unit, number, seconds)
            self.assertIn(words, str(caught.exception))
        await self.claim(unit, 0, 300.0)
        self.assertIn("mysql/0", self.server.operate("get", "mysql", "--namespace", LEADERSHIP))

    async def test_a_wrong_password_is_refused_with_its_code(self):
        with self.assertRaises(errors.JujuAPIError) as caught:
            await self.connect(agent("unit-mysql-0"), "password")
        self.assertEqual(caught.exception.error_code, "model not found", "it has no token yet")
        token = self.token("mysql/0", "unit")
        with self.assertRaises(errors.JujuAPIError) as caught:
            await self.connect(agent("unit-mysql-0"), "password")
        self.assertEqual(caught.exception.error_code, "unauthorized access")
        with self.assertRaises(errors.JujuAPIError):
            await self.connect(agent("unit-mysql-1"), token)

    async def test_login_with_an_unknown_token_waits_out_a_failover(self):
        stack = self.enterContext(contextlib.ExitStack())
        # Only a leader can tell that the token of another cluster is not a new one.
        foreign = self.token("mysql/0", "unit")
        self.server = Tenure(stack, 3, secure=True, flags=["--juju"])
        self.token("mysql/0", "unit")
        majority = self.server.members[1:]
        for member in majority:
            os.kill(member.pid, signal.SIGSTOP)
            asyncio.get_running_loop().call_later(PAUSE, os.kill, member.pid, signal.SIGCONT)
        with self.assertRaises(errors.JujuAPIError) as caught:
            await self.connect(agent("unit-mysql-0"), foreign)
        self.assertEqual(caught.exception.error_code, "unauthorized access")

    async def test_a_user_sees_who_pins(self):
        user = await self.connect(Connection, self.token("bob", "reader"), username="bob")
        self.assertEqual(user.info["user-info"]["identity"], "user-bob")
        self.server.operate(
            "pin", "mysql", "--namespace", LEADERSHIP, "--entity", "machine-0", "--why", "upgrade"
        )
        reply = await user.rpc(
            {"type": "LeadershipPinning", "version": 1, "request": "PinnedLeadership", "params": {}}
        )
        self.assertEqual(reply["response"]["result"], {"mysql": ["machine-0"]})
        with self.assertRaises(errors.JujuAPIError) as caught:
            await self.claim(user, 0)
        self.assertEqual(caught.exception.error_code, "unauthorized access")

    async def test_client_reconnects_and_keeps_leadership(self):
        leader = await self.unit(0, retries=10, retry_backoff=0.2)
        await self.claim(leader, 0, 300.0)
        # The library never reconnects if it reads a response together with the connection's end.
        # Pings are answered in order, so after this one, the library's own is no longer in flight.
        await client.PingerFacade.from_connection(leader).Ping()
        self.server.kill()
        # This also waits for a leader. The library does not retry a login that fails.
        self.server.start()
        self.assertIn("mysql/0", self.server.operate("get", "mysql", "--namespace", LEADERSHIP))

        async def has_reconnected():
            with contextlib.suppress(Exception):
                await self.claim(leader, 0, 300.0)
                return True

        await asyncio.wait_for(eventually(has_reconnected), PATIENCE)
        await self.denied(await self.unit(1), 1)
