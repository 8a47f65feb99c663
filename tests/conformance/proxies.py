"""Tests the clients and the `tenure` command behind real proxies.

The configurations of docs/reference/proxies.md must carry every call through a silence that is longer than
their idle timeout. Behind other configurations of nginx, a client must work or say why it cannot.
The token and key files have the modes of mounted secrets, so each must cause one warning.
"""

import asyncio
import contextlib
import os
import ssl
import sys
import tempfile
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import aiohttp
from fake.table import Json
from gateways import NGINX_DEFAULT, Gateway, Site, documented
from main import build, own_drivers
from order import eventually, running
from yarl import URL

from client import LONG_TTL_MS, Client, start_client, success

TIME_LIMIT_SECONDS = 120
HTTP_CLIENTS = ("go", "node")
PIPE = asyncio.subprocess.PIPE


class Tests:
    def __init__(self, stack: contextlib.AsyncExitStack, site: Site) -> None:
        self._stack, self._site = stack, site
        self._member = f"https://{site.address}"
        token, key = site.folder / "admin.token", site.folder / "admin.key"
        token.chmod(0o644)
        key.chmod(0o444)
        self._secrets = {"TENURE_TOKEN_FILE": str(token), "TENURE_KEY": str(key)}
        self._certificates = {"TENURE_CA": str(site.ca), "TENURE_CERT": f"{site.folder}/admin.crt"}
        tls = ssl.create_default_context(cafile=site.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._http = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=tls, force_close=True),
            headers={"Authorization": f"Bearer {token.read_text().strip()}"},
        )
        stack.push_async_callback(self._http.close)
        self._starting = asyncio.Lock()
        #: The messages of each driver.
        self.logs: dict[str, list[str]] = {}

    async def ask(self, path: str, body: Json | None = None, endpoint: str = "") -> Json:
        """Repeats a request until it is neither unavailable nor unknown."""

        async def attempt() -> Any:
            url = URL(f"{endpoint or self._member}/v1/{path}", encoded=True)
            async with self._http.request("POST" if body else "GET", url, json=body) as response:
                return await response.json() if response.status < 500 else None

        return success(await eventually(attempt))

    async def occupy(self, name: str) -> Json:
        """Claims a lease, and returns the fields of its release."""
        claim = {"name": name, "holder": "test", "ttl_ms": LONG_TTL_MS, "instance": "1", "seq": "1"}
        return {"name": name, "token": (await self.ask("claim", claim))["token"]}

    async def revision(self) -> str:
        return str((await self.ask("leases/default/any"))["revision"])

    async def await_waiters(self, name: str, count: int) -> None:
        async def is_reached() -> bool:
            waiters = (await self.ask(f"queue?name={name}"))["waiters"]
            return sum(bool(waiter["connected"]) for waiter in waiters) == count

        await eventually(is_reached)

    async def start(self, gateway: Gateway, name: str) -> Client:
        variables = self._secrets | self._certificates
        if not gateway.endpoint.startswith("https"):
            variables = {"TENURE_TOKEN_FILE": variables["TENURE_TOKEN_FILE"]}
        log = self.logs.setdefault(f"{gateway.name}/{name}", []).append
        async with self._starting:
            started = start_client(
                own_drivers()[name].command, [gateway.endpoint], log, **variables
            )
            return await self._stack.enter_async_context(started)

    async def tenure(self, gateway: Gateway, *arguments: str) -> asyncio.subprocess.Process:
        command = [os.environ["TENURE_BIN"], *arguments, "--patience=60s"]
        variables = {"TENURE_ENDPOINTS": gateway.endpoint} | self._secrets | self._certificates
        return await self._stack.enter_async_context(
            running(*command, env=variables, stdout=PIPE, stderr=PIPE)
        )

    def check_warnings(self, text: str) -> None:
        for path in self._secrets.values():
            lines = [line for line in text.splitlines() if path in line]
            assert len(lines) == 1, f"{len(lines)} warnings about {path}: {text}"

    async def outlast_idle_timeout(self, gateway: Gateway, name: str) -> None:
        """Returns when the proxy has cut a wait without heartbeats."""
        await self.occupy(name)
        url = f"{gateway.endpoint}/v1/wait?name={name}&timeout_ms={LONG_TTL_MS}"
        async with self._http.get(url) as response:
            assert response.status == 504, await response.text()

    async def client_outlasts_a_silence(self, gateway: Gateway, name: str) -> None:
        client, lease = await self.start(gateway, name), f"{gateway.name}/{name}"
        won, done = await self.occupy(f"{lease}/won"), await self.occupy(f"{lease}/done")
        event = client.send("watch", name=won["name"], after=await self.revision())
        winner, loser = (client.ask("acquire", name=held["name"]) for held in (won, done))
        for held in (won, done):
            await self.await_waiters(held["name"], 1)
        await self.outlast_idle_timeout(gateway, lease)
        await self.ask("release", won)
        await self.ask("release", done | {"cooldown_ms": LONG_TTL_MS})
        success(await event)
        success(await winner)
        refusal = await loser
        # A session was cut, so its client may also report that the outcome is unknown.
        if name in HTTP_CLIENTS or refusal.get("error") != "unknown":
            assert (refusal.get("error"), refusal.get("code")) == ("refused", "cooldown"), refusal
        assert "504 /tenure/v1/acquire" not in gateway.log.read_text(), "an acquire was cut"
        self.check_warnings("\n".join(self.logs[lease]))

    async def command_outlasts_a_silence(self, gateway: Gateway) -> None:
        lease = f"{gateway.name}/command"
        held = await self.occupy(f"{lease}/won")
        watch = await self.tenure(gateway, "watch", held["name"], "--after", await self.revision())
        run = await self.tenure(gateway, "run", held["name"], "--", "/bin/true")
        await self.await_waiters(held["name"], 1)
        await self.outlast_idle_timeout(gateway, lease)
        await self.ask("release", held)
        assert watch.stdout is not None
        assert b"ended" in await watch.stdout.readline()
        for process in (run, await self.tenure(gateway, "status")):
            _, said = await process.communicate()
            assert process.returncode == 0, said
            self.check_warnings(said.decode())

    async def path_is_not_decoded(self, gateway: Gateway) -> None:
        lease = await self.ask("leases/a%2Fb/c%20d", endpoint=gateway.endpoint)
        assert (lease["namespace"], lease["name"]) == ("a/b", "c d"), lease

    async def closed_request_leaves_the_queue(self, gateway: Gateway) -> None:
        name = (await self.occupy(f"{gateway.name}/closed"))["name"]
        acquire = {"name": name, "holder": "gone", "timeout_ms": LONG_TTL_MS}
        # The heartbeats keep the idle timeout from closing the request.
        url, headers = f"{gateway.endpoint}/v1/acquire", {"Tenure-Heartbeat": "1000"}
        async with self._http.post(url, json=acquire, headers=headers):
            await self.await_waiters(name, 1)
        await self.await_waiters(name, 0)

    async def wait_has_heartbeats(self, gateway: Gateway) -> None:
        held = await self.occupy(f"{gateway.name}/wait")
        url = f"{gateway.endpoint}/v1/wait?name={held['name']}&timeout_ms={LONG_TTL_MS}"
        async with self._http.get(url, headers={"Tenure-Heartbeat": "999"}) as response:
            assert (await response.json())["error"]["field"] == "Tenure-Heartbeat"
        async with self._http.get(url, headers={"Tenure-Heartbeat": "1000"}) as response:
            assert await response.content.readexactly(2) == b"  "
            await self.ask("release", held)
            assert "revision" in success(await response.json())

    async def watch_through(self, gateway: Gateway, name: str) -> Json:
        client, after = await self.start(gateway, name), await self.revision()
        await self.occupy(f"{gateway.name}/{name}")
        return await client.send("watch", name=f"{gateway.name}/{name}", after=after)

    async def watch_passes(self, gateway: Gateway, name: str) -> None:
        success(await self.watch_through(gateway, name))

    async def buffered_watch_fails(self, gateway: Gateway, name: str) -> None:
        failure = await self.watch_through(gateway, name)
        assert failure.get("error") == "unavailable" and "buffering" in failure["message"], failure

    async def missing_upgrade_is_explained(self, gateway: Gateway, name: str) -> None:
        failure = await (await self.start(gateway, name)).ask()
        assert "proxy must forward WebSocket" in failure.get("message", ""), failure


async def report(title: str, test: Awaitable[None]) -> bool:
    try:
        async with asyncio.timeout(TIME_LIMIT_SECONDS):
            await test
    except Exception as error:  # noqa: BLE001 (any exception fails only this test)
        print(f"FAILED {title}: {error!r}", flush=True)
        return False
    print(f"ok     {title}", flush=True)
    return True


async def run(names: list[str]) -> bool:
    async with contextlib.AsyncExitStack() as stack:
        site = Site(stack, Path(stack.enter_context(tempfile.TemporaryDirectory())))
        await site.start()
        tests = Tests(stack, site)
        await tests.revision()
        nginx = await site.nginx("nginx", documented("nginx"), "https://{}/tenure")
        haproxy = await site.haproxy()
        default = await site.nginx("default", NGINX_DEFAULT.format(extra=""), "http://{}")
        deaf = NGINX_DEFAULT.format(extra="proxy_ignore_headers X-Accel-Buffering;")
        buffering = await site.nginx("buffering", deaf, "http://{}")

        cases: list[tuple[Any, ...]] = [(tests.wait_has_heartbeats, default)]
        for gateway in (nginx, haproxy):
            cases += [(tests.client_outlasts_a_silence, gateway, name) for name in names]
            cases.append((tests.command_outlasts_a_silence, gateway))
            cases.append((tests.path_is_not_decoded, gateway))
            cases.append((tests.closed_request_leaves_the_queue, gateway))
        for name in names:
            if name in HTTP_CLIENTS:
                cases.append((tests.buffered_watch_fails, buffering, name))
                cases.append((tests.watch_passes, default, name))
            else:
                cases.append((tests.missing_upgrade_is_explained, default, name))
        reports = (
            report(" ".join([gateway.name, *rest, test.__name__]), test(gateway, *rest))
            for test, gateway, *rest in cases
        )
        if all(await asyncio.gather(*reports)):
            return True
        files = {path.name: path.read_text().splitlines() for path in site.folder.glob("*.log")}
        for source, lines in (tests.logs | files).items():
            print(f"== {source}", *lines[-30:], sep="\n", file=sys.stderr)
        return False


def main() -> None:
    drivers = own_drivers()
    names = sys.argv[1:] or list(drivers)
    if unknown := set(names) - set(drivers):
        sys.exit(f"unknown client {unknown.pop()}: use {', '.join(drivers)}")
    build(names)
    sys.exit(0 if asyncio.run(run(names)) else 1)


if __name__ == "__main__":
    main()
