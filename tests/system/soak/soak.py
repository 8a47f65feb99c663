"""Plays the workload's rounds against one cluster, and records samples."""

import asyncio
import contextlib
import json
import time
from collections import Counter
from pathlib import Path

from rig import Tenure

from .samples import Sample, measure
from .workload import Client

STORES = ["raft", "postgres"]
#: The rounds between two samples.
SAMPLE_ROUNDS = 10


class Soak:
    """Three members with TLS and authentication. Samples go to `folder / "STORE.jsonl"`."""

    def __init__(self, stack: contextlib.ExitStack, store: str, folder: Path) -> None:
        self.store = store
        self.cluster = Tenure(
            stack,
            3,
            on_postgres=store == "postgres",
            secure=True,
            etcd=True,
            # The only limit that is not the default, which would take hours to reach.
            variables={"TENURE_AUDIT_BYTES_MAX": "1MiB"},
        )
        self.clients = [Client(self.cluster, member) for member in self.cluster.members]
        self.samples: list[Sample] = []
        #: The histories that were not full at the start of the second half.
        self.unfilled: set[str] = set()
        folder.mkdir(parents=True, exist_ok=True)
        self._file = stack.enter_context((folder / f"{store}.jsonl").open("w"))

    @property
    def interruptions(self) -> Counter[str]:
        return sum((client.interruptions for client in self.clients), Counter())

    async def run(self, rounds: int, seconds: float) -> None:
        """Spreads the rounds over `seconds`. A slow machine takes longer, and omits none."""
        async with contextlib.AsyncExitStack() as stack:
            for client in self.clients:
                await client.connect(stack)
            start = time.monotonic()
            for number in range(rounds):
                # Catching up after a stall would be a burst, which raises the memory by itself.
                end = time.monotonic() + seconds / rounds
                if number % SAMPLE_ROUNDS == 0:
                    await asyncio.to_thread(self._record, number, time.monotonic() - start)
                if number == rounds // 2:
                    for client in self.clients:
                        self.unfilled.update(await client.unfilled())
                await self.clients[number % len(self.clients)].play(number)
                await asyncio.sleep(end - time.monotonic())

    def _record(self, number: int, seconds: float) -> None:
        sample = measure(self.cluster)
        self.samples.append(sample)
        line = {"round": number, "seconds": round(seconds), **sample}
        print(json.dumps(line), file=self._file, flush=True)
