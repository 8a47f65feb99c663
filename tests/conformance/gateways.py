"""A member with TLS, and real proxies before it. proxies.py has the tests."""

import asyncio
import contextlib
import os
import re
import shutil
import socket
from dataclasses import dataclass
from pathlib import Path

from main import ROOT
from order import running

#: Replaces the page's 60 s. It is below a session's ping interval, and above that of heartbeats.
IDLE_TIMEOUT = "18s"

NGINX = """
daemon off;
pid {folder}/{name}.pid;
events {{}}
http {{
    log_format short '$status $request_uri';
    access_log /dev/stdout short;
    {temporary}
    {site}
}}
"""
#: Nothing but the address and the TLS version, which nginx before 1.23.4 needs.
NGINX_DEFAULT = """
server {{
    listen 443;
    location / {{ proxy_pass https://a.example:7400; proxy_ssl_protocols TLSv1.3; {extra} }}
}}
"""
HAPROXY_LOG = 'defaults\n    log stdout format raw local0\n    log-format "%ST %HU"\n'


@dataclass(frozen=True)
class Gateway:
    name: str
    endpoint: str
    #: Has the status and the path of each request, and the proxy's errors.
    log: Path


def documented(language: str) -> str:
    """The configuration in docs/reference/proxies.md."""
    page = (ROOT / "docs/reference/proxies.md").read_text()
    [text] = re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    return str(text).replace(" 60s", f" {IDLE_TIMEOUT}")


class Site:
    """One member stands for all three of the page. The proxies use its certificate too."""

    #: The member's own address.
    address: str

    def __init__(self, stack: contextlib.AsyncExitStack, folder: Path) -> None:
        self._stack, self.folder = stack, folder
        self.ca = folder / "tenure-ca.crt"

    async def start(self) -> None:
        binary, made = os.environ["TENURE_BIN"], self.folder / "tenure"
        init = await asyncio.create_subprocess_exec(
            *(binary, "init", made, "--listen=127.0.0.1:0", "--host=127.0.0.1,lease.example"),
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
        )
        _, said = await init.communicate()
        assert init.returncode == 0, said
        for source, copy in {
            "ca/client.crt": "tenure-ca.crt",
            "node/server.crt": "proxy.crt",
            "node/server.key": "proxy.crt.key",
            "operator/admin.token": "admin.token",
            "operator/admin.crt": "admin.crt",
            "operator/admin.key": "admin.key",
        }.items():
            shutil.copy(made / source, self.folder / copy)
        command = [binary, "serve", f"--config={made}/tenure.toml", "--allow-volatile-data"]
        log = self._stack.enter_context((self.folder / "member.log").open("w"))
        member = await self._stack.enter_async_context(
            running(*command, stdout=asyncio.subprocess.PIPE, stderr=log)
        )
        assert member.stdout is not None
        line = (await member.stdout.readline()).decode()
        assert line.startswith("listening on "), "the member did not start"
        self.address = line.split()[2]

    async def nginx(self, name: str, site: str, url: str) -> Gateway:
        """`url` is the endpoint, with {} for the address."""
        listener, address = self._listen()
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        temporary = "".join(f"{kind}_temp_path {self.folder}/{name}-{kind};" for kind in kinds)
        site = site.replace("listen 443", f"listen {address}")
        config = NGINX.format(folder=self.folder, name=name, temporary=temporary, site=site)
        command = ["/usr/sbin/nginx", "-e", "stderr", "-c", self._write(name, config)]
        # nginx takes over the sockets in this variable, as in an upgrade of its binary.
        log = await self._run(name, command, listener, {"NGINX": f"{listener.fileno()};"})
        return Gateway(name, url.format(address), log)

    async def haproxy(self) -> Gateway:
        listener, address = self._listen()
        config = documented("haproxy").replace("bind :443", f"bind fd@{listener.fileno()}")
        config = "global\n    maxconn 200\n" + config.replace("defaults\n", HAPROXY_LOG)
        command = ["/usr/sbin/haproxy", "-db", "-f", self._write("haproxy", config)]
        log = await self._run("haproxy", command, listener, {})
        return Gateway("haproxy", f"https://{address}/tenure", log)

    def _listen(self) -> tuple[socket.socket, str]:
        listener = socket.create_server(("127.0.0.1", 0))
        listener.setblocking(False)
        return listener, f"127.0.0.1:{listener.getsockname()[1]}"

    def _write(self, name: str, config: str) -> str:
        config = re.sub(r"\b[abc]\.example:7400", self.address, config)
        # A loaded machine can need longer for a handshake.
        config = config.replace(" 1s", " 10s").replace("/etc/proxy", str(self.folder))
        path = self.folder / f"{name}.conf"
        path.write_text(config)
        return str(path)

    async def _run(
        self, name: str, command: list[str], listener: socket.socket, variables: dict[str, str]
    ) -> Path:
        path = self.folder / f"{name}.log"
        with listener, path.open("a") as log:
            process = running(
                *command, pass_fds=[listener.fileno()], env=variables, stdout=log, stderr=log
            )
            await self._stack.enter_async_context(process)
        return path
