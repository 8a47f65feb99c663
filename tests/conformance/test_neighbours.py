"""While one app exhausts a limit, another app's leaders in every language keep their leases,
restart, and run a new job."""
# promise:overload

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from rig import TENURE_BIN, WAIT_SECONDS_MAX, Starting, Tenure, eventually

from .client import Client, Request, start_client
from .drivers import DRIVERS, Driver
from .neighbour import APP, Neighbour
from .servers import POLL_SECONDS, Api

pytestmark = [pytest.mark.slow, *(mark for driver in DRIVERS for mark in driver.prerequisites)]

#: Go's and Node's connections are then idle for longer than a full member allows every client.
TTL_MS = 45_000
FILL_SECONDS_MAX = 1_800
IS_DEBUG = Path(TENURE_BIN).parent.name == "debug"


def small(name: str, fault: str, **options: Any) -> Any:
    return pytest.param(fault, options, id=name, marks=pytest.mark.workers(3))


def large(name: str, fault: str, **options: Any) -> Any:
    built = pytest.mark.skipif(IS_DEBUG, reason="needs an optimized TENURE_BIN")
    return pytest.param(fault, options, id=name, marks=[pytest.mark.exclusive, built])


#: Each limit, with the fault that exhausts it and the options of its cluster.
FAULTS = [
    small("files", "sessions", program=["prlimit", "--nofile=656", TENURE_BIN]),
    small("jobs", "jobs"),
    *(large(name, name) for name in ("waits", "watches", "acquires", "cooldowns")),
    large("queue", "acquires", size=3),
]


class Service:
    """The well-behaved app, in one language."""

    def __init__(self, tenure: Tenure, driver: Driver) -> None:
        self._tenure = tenure
        self._driver = driver
        self._api = Api(tenure.members[0].url, tenure)
        self._name = f"billing/{driver.name}"
        self.leads = asyncio.Event()

    async def run(self, is_full: asyncio.Event) -> None:
        async with self._leader() as (client, lead):
            self.leads.set()
            await is_full.wait()
            before = await self._api.held(self._name)
            await self._api.await_age(self._name, before["held_for_ms"] + TTL_MS)
            assert lead.events == [{"started": before["token"]}], self._name
            await client.send("stop", call=lead.id)
            await lead.response
        async with Starting(), asyncio.timeout(WAIT_SECONDS_MAX), self._leader() as (client, _):
            job = f"{self._name}/job"
            watch = client.send("watch", name=job, after=await self._api.revision())
            await client.release(await client.take("occurrence", name=job, key="new"))
            if "watch" not in self._driver.lacks:
                assert "revision" in await watch
            assert "token" in await client.send("get", name=self._name)
            await eventually(lambda: self._has_succeeded(job), pause_min=POLL_SECONDS)
            # No driver has an operation for a wait.
            await self._api.ask(f"wait?name={job}")

    async def _has_succeeded(self, job: str) -> bool:
        jobs = (await self._api.ask(f"jobs?name={job}"))["jobs"]
        return any(it.get("last_success") for it in jobs)

    @contextlib.asynccontextmanager
    async def _leader(self) -> AsyncIterator[tuple[Client, Request]]:
        async with start_client(
            self._driver.command,
            [self._tenure.endpoints],
            lambda line: print(self._name, line),
            TENURE_CA=str(self._tenure.ca),
            TENURE_TOKEN_FILE=str(self._tenure.folder / "billing.token"),
        ) as client:
            lead = client.request("lead", name=self._name, ttl_ms=TTL_MS)
            await eventually(lambda: lead.events)
            yield client, lead


async def run_beside(tenure: Tenure, fault: str) -> None:
    tenure.new_token("billing", "app", "default")
    headers = {"Authorization": f"Bearer {tenure.new_token(APP, 'app', 'default')}"}
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(tenure.ca)
    connector = aiohttp.TCPConnector(limit=0, ssl=tls)
    is_full = asyncio.Event()
    async with (
        aiohttp.ClientSession(headers=headers, connector=connector) as http,
        asyncio.TaskGroup() as tasks,
    ):
        services = []
        for driver in DRIVERS:
            service = Service(tenure, driver)
            services.append(tasks.create_task(service.run(is_full)))
            await service.leads.wait()
        leaks: list[asyncio.Task[None]] = []
        neighbour = Neighbour(tenure, http, lambda work: leaks.append(tasks.create_task(work)))
        await asyncio.wait_for(getattr(neighbour, fault)(), FILL_SECONDS_MAX)
        is_full.set()
        await asyncio.wait(services)
        for leak in leaks:
            leak.cancel()


@pytest.mark.parametrize(("fault", "options"), FAULTS)
def test_app_outlasts_a_leak(
    stack: contextlib.ExitStack, fault: str, options: dict[str, Any]
) -> None:
    asyncio.run(run_beside(Tenure(stack, secure=True, **options), fault))
