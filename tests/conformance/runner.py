"""Runs tests concurrently, each with its own fake cluster and driver process."""

import asyncio
import contextlib
import traceback
from dataclasses import dataclass

from rig import Rig, Test

#: The longest test takes about 16 s.
TIME_LIMIT_SECONDS = 45
#: Tests mostly wait, so many can run at once. Only the start of a driver needs much CPU time.
RUNNING_MAX = 32


@dataclass(frozen=True)
class Failure:
    error: Exception
    #: The failed assertion or wait, and the transcript.
    report: str
    #: False if the driver did not even start.
    in_test: bool


class Runner:
    def __init__(self) -> None:
        self._running = asyncio.Semaphore(RUNNING_MAX)
        self._starting = asyncio.Lock()

    async def run(self, test: Test, command: list[str]) -> Failure | None:
        async with self._running, contextlib.AsyncExitStack() as stack:
            rig, in_test = Rig(command, stack), False
            try:
                async with self._starting, asyncio.timeout(TIME_LIMIT_SECONDS):
                    await rig.start(test.members)
                in_test = True
                async with asyncio.timeout(TIME_LIMIT_SECONDS):
                    await test.body(rig)
            except Exception as error:  # noqa: BLE001 (any exception fails only this test)
                return Failure(error, "\n".join([describe(error), *rig.transcript[:60]]), in_test)
            return None


def describe(error: Exception) -> str:
    # After a timeout, the cause shows the line at which the test was waiting.
    frames = traceback.extract_tb((error.__cause__ or error).__traceback__)
    lines = traceback.format_list([frame for frame in frames if "/rules/" in frame.filename])
    return f"{''.join(lines)}  {error!r}"
