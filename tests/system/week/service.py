"""The example `web` of one language: its replicas, its callers and its database."""

import contextlib
import functools
import gzip
import json
import os
import signal
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

import psutil
from rig import (
    ROOT,
    TENURE_BIN,
    Postgres,
    Process,
    new_folder,
    postgres,
    request,
    reserve_address,
    run,
    until,
)
from rig.builds import JVM_OPTIONS

from .cluster import RECORD_TTL_SECONDS, NamedCluster
from .database import AuditedDatabase
from .history import LEADER, REQUEST_SECONDS_MAX, Disruption, History, Kind, Request

BINARIES = Path(TENURE_BIN).parent
FLASK = ROOT / "examples/python/flask_web"
PROGRAMS: dict[str, list[str | Path]] = {
    "python": [sys.executable, ROOT / "examples/python/web.py"],
    "flask": [
        *(sys.executable, "-m", "gunicorn", "--no-control-socket"),
        *(f"--pythonpath={FLASK}", f"--config={FLASK}/gunicorn.conf.py"),
    ],
    "go": [ROOT / "target/go/bin/web"],
    "node": ["node", ROOT / "examples/node/build/web.js"],
    "rust": [BINARIES / "examples/web"],
    "shell": [sys.executable, Path(__file__).parent / "gateway.py", ROOT / "examples/shell/web.sh"],
}
#: The Spring service's variants, and whether each uses virtual threads.
SPRING = {"java": False, "java-virtual": True}
CALLERS_MAX = 1_000


@functools.cache
def build_spring() -> str:
    """Returns the class path."""
    return run(ROOT / "clients/java/run", "build", "examples/java").strip()


def _spring_command(has_virtual_threads: bool, database_url: str) -> list[str | Path]:
    url = urlsplit(database_url)
    query = url.query.replace("application_name", "ApplicationName")
    return [
        "java",
        *JVM_OPTIONS,
        f"--class-path={build_spring()}",
        # By default, a JVM keeps a name's addresses for 30 s, whatever the record's ttl is.
        f"-Dsun.net.inetaddr.ttl={RECORD_TTL_SECONDS}",
        "example.Web",
        f"--spring.datasource.url=jdbc:postgresql://{url.hostname}:{url.port}{url.path}?{query}",
        f"--spring.datasource.username={url.username}",
        f"--spring.threads.virtual.enabled={has_virtual_threads}",
    ]


class Replica(Process):
    def __init__(self, stack: contextlib.ExitStack, name: str) -> None:
        super().__init__(stack, new_folder(stack) / f"{name}.log")
        self.name = name
        self.address = reserve_address(stack)
        #: The background traffic leaves an idle replica out.
        self.is_idle = False

    @property
    def exit_code(self) -> int | None:
        code = self._process.poll() if self._process else None
        # After its shutdown hooks, a JVM reports the signal as a shell does.
        is_jvm = self.name.rpartition("-")[0] in SPRING
        return -signal.SIGTERM if is_jvm and code == 128 + signal.SIGTERM else code

    def is_healthy(self) -> bool:
        return request(self.address, "GET", "/healthz")[0] == 200

    def kill(self) -> None:
        """Also kills the descendants, which would otherwise campaign for ever."""
        pending = [psutil.Process(self.pid)] if self.is_running else []
        while pending:
            process = pending.pop()
            with contextlib.suppress(psutil.NoSuchProcess):
                process.suspend()
                pending += process.children()
                process.kill()
        super().kill()


class Service:
    """Its namespace is its language. No supervisor restarts a replica that exits."""

    def __init__(
        self, stack: contextlib.ExitStack, language: str, cluster: NamedCluster, server: Postgres
    ) -> None:
        self.language = language
        self.database = AuditedDatabase(stack, server)
        self.access_file = cluster.new_access_file("billing", language)
        #: The replicas that get requests.
        self.serving: list[Replica] = []
        self._replicas: list[Replica] = []
        self._requests: list[Request] = []
        self._disruptions: list[Disruption] = []
        self._cluster = cluster
        self._reports = new_folder(stack)
        self._callers = stack.enter_context(ThreadPoolExecutor(CALLERS_MAX))
        self._stack = stack.enter_context(contextlib.ExitStack())
        self._variables = {
            "TENURE_ACCESS_FILE": str(self.access_file),
            "PATH": f"{BINARIES}:{postgres.programs()}:{os.environ['PATH']}",
            "REPORTS": str(self._reports),
            # The judge looks for English messages.
            "LC_ALL": "C.UTF-8",
        }

    def start_replica(self, endpoint: str | None = None) -> Replica:
        """An `endpoint` replaces those of the access file."""
        replica = Replica(self._stack, f"{self.language}-{len(self._replicas) + 1}")
        self._replicas.append(replica)
        variables = {
            "PORT": replica.address.rpartition(":")[2],
            "DATABASE_URL": f"{self.database.url}&application_name={replica.name}",
            "TENURE_HOLDER": replica.name,
        }
        if endpoint:
            fields = json.loads(self.access_file.read_text()) | {"endpoints": [endpoint]}
            file = self.access_file.with_name(f"{replica.name}.json")
            file.touch(0o600)
            file.write_text(json.dumps(fields))
            variables["TENURE_ACCESS_FILE"] = str(file)
        if self.language in SPRING:
            command = _spring_command(SPRING[self.language], variables["DATABASE_URL"])
        else:
            command = PROGRAMS[self.language]
        replica.spawn([*self._cluster.launcher, *command], self._variables | variables)
        replica.wait_until(lambda _: replica.is_healthy())
        self.serving.append(replica)
        return replica

    def stop(self, *replicas: Replica) -> None:
        with contextlib.ExitStack() as stack:
            for replica in replicas:
                stack.enter_context(self.stopping(replica))

    @contextlib.contextmanager
    def stopping(self, replica: Replica) -> Iterator[None]:
        """Sends SIGTERM before the block, and waits for the exit after it."""
        with self.disrupted(Kind.SHUTDOWN, replica.name):
            self.serving.remove(replica)
            assert replica.is_running, f"{replica.name} has exited by itself"
            os.kill(replica.pid, signal.SIGTERM)
            yield
            until(f"the exit of {replica.name}", lambda: not replica.is_running)

    @contextlib.contextmanager
    def disrupted(self, kind: Kind, replica: str | None = None) -> Iterator[None]:
        disruption = Disruption(kind, replica, start=time.time())
        self._disruptions.append(disruption)
        yield
        disruption.end = time.time()

    def charge(
        self, replica: Replica, account: str, seconds_max: float = REQUEST_SECONDS_MAX
    ) -> Future[None]:
        """Sends a request in the background, and records its result."""
        start = time.time()

        def call() -> None:
            status, _ = request(replica.address, "POST", f"/charge/{account}", seconds=seconds_max)
            self._requests.append(
                Request(replica.name, account, status, seconds_max, start=start, end=time.time())
            )

        return self._callers.submit(call)

    def all_campaign(self) -> bool:
        member = self._cluster.members[0]
        waiters = member.ask(f"/v1/queue?namespace={self.language}&name={LEADER}")["waiters"]
        candidates = {waiter["holder"] for waiter in waiters if waiter["connected"]}
        return candidates | {self.leader()} == {replica.name for replica in self.serving}

    def leader(self) -> str | None:
        """The replica that has last worked as the leader."""
        sections = reversed(self.database.sections())
        return next((section.replica for section in sections if section.lease == LEADER), None)

    def logs(self) -> dict[str, str]:
        return {it.name: it.log.read_text(errors="replace") for it in self._replicas}

    def archives(self) -> dict[str, str]:
        texts = {}
        for file in self._reports.iterdir():
            with contextlib.suppress(EOFError):  # A run is writing it.
                texts[file.stem] = gzip.decompress(file.read_bytes()).decode()
        return texts

    def history(self, start: float, end: float) -> History:
        return History(
            start=start,
            end=end,
            # The requests are read first, so that the sections and logs cover all of them.
            requests=list(self._requests),
            sections=self.database.sections(),
            logs=self.logs(),
            archives=self.archives() if self.language == "shell" else None,
            has_shards=self.language in ("python", "flask"),
            disruptions=self._disruptions,
            exits={it.name: it.exit_code for it in self._replicas if it.exit_code is not None},
        )
