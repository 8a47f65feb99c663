"""The client under test: a driver process, operated through the protocol in driver.md."""

import asyncio
import contextlib
import itertools
import json
import os
import signal
import struct
import tempfile
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import IO, Any

from fake.table import Json

#: So long that no grant is extended or lost during a test, unless the test causes it.
LONG_TTL_MS = 600_000


@dataclass(frozen=True)
class Guard:
    id: int
    token: str


class Client:
    def __init__(
        self, process: asyncio.subprocess.Process, clocks: IO[bytes], log: Callable[[str], None]
    ) -> None:
        self._process, self._clocks, self._log = process, clocks, log
        self._ids = itertools.count(1)
        self._responses: dict[int, asyncio.Future[Json]] = {}

    def send(self, op: str, **fields: Any) -> asyncio.Future[Json]:
        """Sends a request at once. The future resolves to the response, which may be an error."""
        request = {"id": next(self._ids), "op": op, **fields}
        response = self._responses[request["id"]] = asyncio.Future[Json]()
        self._log(f"driver receives {request}")
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps(request).encode() + b"\n")
        return response

    def ask(self, op: str = "claim", **fields: Any) -> asyncio.Future[Json]:
        """Like `send`, with defaults for the lease, the holder and the ttl."""
        name = {} if "names" in fields else {"name": "job"}
        return self.send(op, **{**name, "holder": "a", "ttl_ms": LONG_TTL_MS, **fields})

    async def take(self, op: str = "claim", **fields: Any) -> Guard:
        """Like `ask`, for a request that must succeed."""
        response = success(await self.ask(op, **fields))
        return Guard(response["id"], response["token"])

    async def is_held(self, guard: Guard, **fields: Any) -> bool:
        return bool(success(await self.send("held", guard=guard.id, **fields))["held"])

    async def lost(self, guard: Guard) -> None:
        success(await self.send("lost", guard=guard.id))

    async def release(self, guard: Guard) -> None:
        success(await self.send("release", guard=guard.id))

    def set_clocks(
        self, *, wall_step: float = 0, suspended: float = 0, slow_since: float = 0
    ) -> None:
        """Sets the faults of clocks.c, in seconds."""
        values = (int(seconds * 1e9) for seconds in (wall_step, suspended, slow_since))
        os.pwrite(self._clocks.fileno(), struct.pack("qqq", *values), 0)

    def cancel_requests(self) -> None:
        for future in self._responses.values():
            future.cancel()

    async def read_responses(self) -> None:
        assert self._process.stdout is not None
        async for line in self._process.stdout:
            self._log(f"driver answers {line.decode().strip()}")
            response = json.loads(line)
            future = self._responses.pop(response["id"])
            if not future.cancelled():
                future.set_result(response)
        for future in self._responses.values():
            if not future.cancelled():
                future.set_exception(EOFError("the driver has exited"))

    async def read_log(self) -> None:
        assert self._process.stderr is not None
        async for line in self._process.stderr:
            self._log(f"driver logs {line.decode(errors='replace').rstrip()}")


def success(response: Json) -> Json:
    assert "error" not in response, f"the request failed: {response}"
    return response


@contextlib.asynccontextmanager
async def start_client(
    command: list[str], endpoints: list[str], log: Callable[[str], None], **variables: str
) -> AsyncIterator[Client]:
    """Starts a driver, and waits until it responds."""
    with tempfile.NamedTemporaryFile() as clocks:
        clocks.truncate(struct.calcsize("qqq"))
        environment = {k: v for k, v in os.environ.items() if not k.startswith("TENURE_")} | {
            "TENURE_ENDPOINTS": ",".join(endpoints),
            "LD_PRELOAD": os.environ["CONFORMANCE_PRELOAD"],
            "CONFORMANCE_CLOCKS": clocks.name,
            **variables,
        }
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(
            *command, stdin=pipe, stdout=pipe, stderr=pipe, env=environment, process_group=0
        )
        client = Client(process, clocks, log)
        readers = asyncio.gather(client.read_responses(), client.read_log())
        try:
            await client.send("ping")
            yield client
        finally:
            client.cancel_requests()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.wait()
            await readers
