"""Calls over sessions, HTTP and gRPC. A call that the cluster refuses fails the test.

The client libraries are of no use here: they clean up after themselves, and the soak must not.
"""

import asyncio
import contextlib
import hashlib
import itertools
import json
import secrets
import ssl
from collections.abc import AsyncIterator
from typing import Any

import grpc
from rig import WAIT_SECONDS_MAX, Member
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidStatus

from ..etcd.transports import Grpc
from ..etcd.wire import Json

#: A stall of the machine can cause these.
UNAVAILABLE_CODES = {
    *("overloaded", "late", "behind", "no_leader", "disk_stalled", "unknown"),
    grpc.StatusCode.UNAVAILABLE.value[0],
    grpc.StatusCode.DEADLINE_EXCEEDED.value[0],
}


class Unavailable(Exception):
    """The cluster did not serve a call."""


def check(error: Json | None) -> None:
    if error and error["code"] in UNAVAILABLE_CODES:
        raise Unavailable(error)
    assert not error, error


def content(reply: Any) -> Any:
    """The fields of a successful reply, or of a bulk call's step."""
    if isinstance(reply, str):
        return reply
    check(reply.get("error"))
    (fields,) = reply.values()
    return fields


class Session:
    def __init__(self, socket: ClientConnection) -> None:
        self._socket = socket
        self._ids = itertools.count(1)

    async def start(self, name: str, fields: Any) -> int:
        """Sends a call, and returns its id."""
        number = next(self._ids)
        await self._socket.send(json.dumps({"id": number, "call": {name: fields}}))
        return number

    async def reply(self, number: int) -> Any:
        """Waits for the reply to one call, and drops all frames before it."""
        async with asyncio.timeout(WAIT_SECONDS_MAX):
            while True:
                frame = json.loads(await self._socket.recv())
                if frame.get("id") == number and "reply" in frame:
                    return frame["reply"]

    async def call(self, name: str, fields: Any) -> Any:
        return content(await self.reply(await self.start(name, fields)))

    async def bulk(self, name: str, steps: list[Json]) -> list[Any]:
        replies = await self.call("bulk", [{name: step} for step in steps])
        return [content(reply) for reply in replies]

    def abort(self) -> None:
        """Closes the connection as a killed process does."""
        self._socket.transport.abort()


@contextlib.asynccontextmanager
async def open_session(member: Member, tls: ssl.SSLContext, token: str) -> AsyncIterator[Session]:
    try:
        socket = await connect(
            f"wss://{member.address}/v1/session",
            ssl=tls,
            additional_headers={"authorization": f"Bearer {token}"},
            open_timeout=WAIT_SECONDS_MAX,
            ping_interval=None,
            max_queue=None,
        )
    except InvalidStatus as error:
        if error.response.status_code == 503:
            raise Unavailable(error) from error
        raise
    async with socket:
        yield Session(socket)


async def get(member: Member, path: str) -> Any:
    """A GET as the operator, on a new connection."""
    status, body = await asyncio.to_thread(member.http, "GET", path, None, WAIT_SECONDS_MAX)
    assert status, body
    check(None if status == 200 else body["error"])
    return body


async def etcd(channel: Grpc, method: str, request: Json) -> Json:
    response = await asyncio.to_thread(channel.call, method, request)
    check(response if "code" in response else None)
    return response


async def create_token(operator: Session, rights: Json) -> str:
    """Does what `tenure token create` does, without the CPU time of a process."""
    identity = secrets.token_hex(8)
    secret = secrets.token_bytes(32)
    create = {"id": identity, "hash": hashlib.sha256(secret).hexdigest(), **rights}
    await operator.call("tokens", {"change": {"create": create}})
    body = f"{identity}-{secret.hex()}"
    return f"tenure-token-{body}-{crc32c(body.encode()):08x}"


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF
