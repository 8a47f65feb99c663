"""Servers that run the programs of the folder `servers`, and what those have printed."""

import contextlib
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import celery
from rig import ROOT, Member, Starting, new_folder, request, reserve_address, start_server, until

from .machines import SUITE, Machine

#: On Python 3.15, gevent's own fork hook fails harmlessly if a job starts a process during the exit.
GEVENT_FORK = re.compile(r"Exception ignored in atfork callback .*gevent\.threading.*\nTraceback")


class Site:
    """A member that is not started yet, and machines that print to one file."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.member = Member(stack, new_folder(stack, in_memory=True), ["--dev", "--data=data"])
        self.gates = new_folder(stack)
        self.callers = stack.enter_context(ThreadPoolExecutor())
        self.machines: dict[Machine, str] = {}
        self.variables = {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONPATH": f"{ROOT}/clients/python:{SUITE}/servers",
            "TENURE_ENDPOINTS": self.member.address,
            "GATES": str(self.gates),
        }
        self._stdout = new_folder(stack) / "stdout"
        self._stdout.touch()
        self._broker: celery.Celery | None = None

    def launch(self, command: str, stdin: bytes = b"") -> Machine:
        address, folder = reserve_address(self.stack), new_folder(self.stack)
        words = shlex.split(command.format(address=address, port=address.split(":")[1]))
        (folder / "stdin").write_bytes(stdin)
        with (
            (folder / "stdin").open("rb") as given,
            self._stdout.open("ab") as stdout,
            (folder / "stderr").open("wb") as stderr,
        ):
            variables = os.environ | self.variables
            process = subprocess.Popen(
                words, cwd=folder, env=variables, stdin=given, stdout=stdout, stderr=stderr
            )
        machine = Machine(process, folder)
        self.stack.callback(machine.kill)
        self.machines[machine] = address
        return machine

    def start(self, command: str) -> Machine:
        """Waits until the server is healthy."""
        if command.startswith("celery") and self._broker is None:
            self.start_broker()
        with Starting():
            machine = self.launch(command)
            until("the server", lambda: machine.process.poll() or self._is_ready(machine))
        assert machine.process.poll() is None
        return machine

    def health(self, machine: Machine) -> tuple[int, str]:
        return request(self.machines[machine], "GET", "/healthz")

    def charge(self, machine: Machine, timeout: int) -> int:
        address = self.machines[machine]
        if self._broker is None:
            return request(address, "POST", f"/charge/alice/{timeout}", seconds=80)[0]
        queue = f"q{address.split(':')[1]}"
        task = self._broker.send_task("on_celery.charge", ["alice", timeout], queue=queue)
        result = rf"{task.id}\] succeeded in \S+ (\d+)"
        return int(until("the task", lambda: re.search(result, machine.log()))[1])

    def output(self) -> str:
        return self._stdout.read_text()

    def events(self, kind: str) -> list[tuple[str, str, str]]:
        """The action, the token and the process of each line."""
        return re.findall(rf"^{kind} (begins|ends) (\d+) (\d+)$", self.output(), re.MULTILINE)

    def await_events(self, kind: str, count: int) -> None:
        until(f"{count} events of the {kind}", lambda: len(self.events(kind)) >= count)

    def await_waiter(self, lease: str) -> None:
        until("a waiter", lambda: self.member.ask(f"/v1/queue?name=billing/{lease}")["total"])

    def open_gate(self, kind: str) -> None:
        (self.gates / kind).touch()

    def begin_job(self) -> None:
        job = {"name": "billing/job"}
        until("the job", lambda: self.member.http("POST", "/v1/jobs/run", job)[0] == 200)
        self.await_events("job", 1)

    def attempts(self) -> list[str]:
        jobs = self.member.ask("/v1/jobs/records?name=billing/job")["jobs"]
        return [attempt["state"] for job in jobs for attempt in job["attempts"]]

    def expect_clean_end(self) -> None:
        """Nothing has overlapped, the job has succeeded once, and no lease is left."""
        for kind in ("lock", "leader", "job"):
            events = self.events(kind)
            assert [("ends", *rest) for _, *rest in events[::2]] == events[1::2]
            assert {action for action, *_ in events[::2]} <= {"begins"}
        assert (self.attempts(), len(self.events("job"))) == (["succeeded"], 2)
        leases = self.member.ask("/v1/leases")["leases"]
        assert not [lease for lease in leases if lease.get("held")]
        ends = self.member.ask("/v1/history")["ends"]
        assert {entry["end"]["why"] for entry in ends} - {"unconfirmed"} == {"released"}
        assert not [it for it in self.machines if "Traceback" in GEVENT_FORK.sub("", it.log())]

    def logs(self) -> list[str]:
        return [self.output(), *(machine.log()[-3_000:] for machine in self.machines)]

    def _is_ready(self, machine: Machine) -> bool:
        return " ready." in machine.log() if self._broker else self.health(machine)[0] == 200

    def start_broker(self) -> None:
        host, port = reserve_address(self.stack).split(":")
        command = ["redis-server", "--bind", host, "--port", port, "--save", ""]
        start_server(self.stack, command, lambda log: "Ready to" in log)
        url = self.variables["CELERY_BROKER_URL"] = f"redis://{host}:{port}"
        self._broker = self.stack.enter_context(celery.Celery(broker=url))
