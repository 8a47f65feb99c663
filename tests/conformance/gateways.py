"""Real proxies, and a member with TLS behind them. test_proxies.py has the tests."""

import contextlib
import re
import shutil
import socket

from rig import ROOT, Process, Tenure, new_folder, reserve_address

from .servers import Api, Server

HAPROXY_COMMAND = ["haproxy", "-db", "-f"]
NGINX_COMMAND = ["nginx", "-e", "stderr", "-c"]
#: Replaces the page's 60 s. It is below a session's ping interval, and above that of heartbeats.
IDLE_TIMEOUT = "18s"

NGINX = """
daemon off;
pid {folder}/nginx.pid;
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


def start_proxy(
    stack: contextlib.ExitStack, command: list[str], config: str, address: str
) -> Process:
    """Starts nginx or HAProxy, and waits until it listens at `address`."""
    process = Process(stack, new_folder(stack) / f"{command[0]}.log")
    # SIGKILL would leave nginx's worker behind.
    stack.callback(process.stop)
    file = process.folder / "proxy.conf"
    file.write_text(config)
    process.spawn([*command, file])
    host, port = address.split(":")

    def listens(_: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    process.wait_until(listens)
    return process


class Gateway(Api):
    def __init__(self, url: str, tenure: Tenure, process: Process) -> None:
        super().__init__(url, tenure)
        self.endpoint = url
        #: Has the status and the path of each request, and the proxy's errors.
        self.log = process.log


def documented(language: str) -> str:
    """The configuration in docs/reference/proxies.md."""
    page = (ROOT / "docs/reference/proxies.md").read_text()
    [text] = re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    return str(text).replace(" 60s", f" {IDLE_TIMEOUT}")


class Site(Server):
    """One member stands for all three of the page. The proxies use its certificate too."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(Tenure(stack, secure=True, hosts="127.0.0.1,lease.example"))
        self._stack = stack
        shutil.copy(self.tenure.ca, self.folder / "tenure-ca.crt")
        shutil.copy(self.folder / "node/server.crt", self.folder / "proxy.crt")
        shutil.copy(self.folder / "node/server.key", self.folder / "proxy.crt.key")
        deaf = "proxy_ignore_headers X-Accel-Buffering;"
        self.gateways = {
            "nginx": self._nginx(documented("nginx"), "https://{}/tenure"),
            "haproxy": self._haproxy(),
            "default": self._nginx(NGINX_DEFAULT.format(extra=""), "http://{}"),
            "buffering": self._nginx(NGINX_DEFAULT.format(extra=deaf), "http://{}"),
        }

    def _nginx(self, site: str, url: str) -> Gateway:
        folder = new_folder(self._stack)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        temporary = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in kinds)
        config = NGINX.format(folder=folder, temporary=temporary, site=site)
        return self._start(NGINX_COMMAND, config, url)

    def _haproxy(self) -> Gateway:
        config = documented("haproxy").replace("defaults\n", HAPROXY_LOG)
        config = f"global\n    maxconn 200\n{config}"
        return self._start(HAPROXY_COMMAND, config, "https://{}/tenure")

    def _start(self, command: list[str], config: str, url: str) -> Gateway:
        """`url` is the endpoint, with {} for the address."""
        address = reserve_address(self._stack)
        config = re.sub(r"\b(listen|bind) :?443", rf"\1 {address}", config)
        config = re.sub(r"\b[abc]\.example:7400", self.address, config)
        # A loaded machine can need longer for a handshake.
        config = config.replace(" 1s", " 10s").replace("/etc/proxy", str(self.folder))
        process = start_proxy(self._stack, command, config, address)
        return Gateway(url.format(address), self.tenure, process)
