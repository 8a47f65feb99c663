"""Replays recorded HTTP calls, WebSocket frames and calls of etcd's JSON gateway against a member.

Each file programs/RELEASE/*.txt has one request per line. The responses of that release follow it,
indented by four spaces. Pushed frames follow the request that caused them.

In a request, `$NOW` stands for the time in Unix milliseconds. The line `vary FIELD...` names fields
that depend on it: until the next such line, only their types are compared.
"""

import asyncio
import json
import pathlib
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any

from rig import (
    Member,
)
from websockets.asyncio.client import ClientConnection, connect

PROGRAMS = pathlib.Path(__file__).parent / "programs"
INDENT = "    "
PATIENCE = 15.0


class Step:
    """A request, and the answers that were recorded with it."""

    def __init__(self, request: str, varying: list[str]) -> None:
        self.request = request
        self.varying = varying
        self.recorded: list[Any] = []


def steps(text: str) -> Iterator[Step]:
    step = None
    varying: list[str] = []
    for line in text.splitlines():
        if line.startswith(INDENT):
            assert step is not None, f"an answer without a request: {line}"
            step.recorded.append(json.loads(line))
        elif line.partition(" ")[0] == "vary":
            varying = line.split()[1:]
        elif line and not line.startswith("#"):
            if step is not None:
                yield step
            step = Step(line, varying)
    if step is not None:
        yield step


async def play(
    member: Member, text: str, recording: bool = False
) -> AsyncIterator[tuple[Step, list[Any]]]:
    """Sends each request, and collects the responses. A replay waits only for the recorded number
    of frames."""
    socket: ClientConnection | None = None
    for step in steps(text):
        now_ms = time.time_ns() // 1_000_000
        verb, _, rest = step.request.replace("$NOW", str(now_ms)).partition(" ")
        if verb in ("GET", "POST"):
            path, _, body = rest.partition(" ")
            status, answer = await asyncio.to_thread(
                member.http, verb, path, json.loads(body) if body else None
            )
            yield step, [status, answer]
        elif verb == "etcd":
            path, _, body = rest.partition(" ")
            yield step, list(await asyncio.to_thread(member.etcd, f"/v3/{path}", json.loads(body)))
        elif verb == "open":
            if socket is not None:
                await socket.close()
            socket = await connect(f"ws://{member.address}{rest}")
        else:
            assert socket is not None, "open comes first"
            await socket.send(rest)
            received = await (
                until_silent(socket) if recording else frames(socket, len(step.recorded))
            )
            yield step, received
    if socket is not None:
        await socket.close()


async def frame(socket: ClientConnection) -> Any:
    received = await socket.recv()
    assert isinstance(received, str)
    return json.loads(received)


async def frames(socket: ClientConnection, count: int) -> list[Any]:
    async with asyncio.timeout(PATIENCE):
        return in_order([await frame(socket) for _ in range(count)])


def in_order(received: list[Any]) -> list[Any]:
    """Frames may arrive in any order. Sort the replies by id, and put the pushes last."""
    return sorted(received, key=lambda frame: frame.get("id", frame.get("request-id", 1 << 53)))


async def until_silent(socket: ClientConnection) -> list[Any]:
    received = []
    while True:
        try:
            received.append(await asyncio.wait_for(frame(socket), 0.5))
        except TimeoutError:
            return in_order(received)
