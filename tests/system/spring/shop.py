"""Replicas of the Spring service in `service`, with their cluster, PostgreSQL and Redis."""

import contextlib
import functools
from pathlib import Path
from typing import Any

import pytest
import rig

BOOTS = ("3.5.16", "4.2.1")
#: On an overloaded machine, Boot takes minutes to start.
SLOW_SECONDS_MAX = 300
SCHEMA = """
CREATE TABLE shedlock (
    name text PRIMARY KEY, lock_until timestamp, locked_at timestamp, locked_by text
);
CREATE TABLE sections (
    id serial, kind text, key text, replica text,
    began timestamptz DEFAULT clock_timestamp(), ended timestamptz
);
CREATE TABLE closed_gates (kind text);
CREATE PROCEDURE pass_gate(gate text) LANGUAGE plpgsql AS $$
BEGIN
    LOOP
        PERFORM pg_sleep(0.2);
        EXIT WHEN gate NOT IN (TABLE closed_gates);
    END LOOP;
END $$;
"""


@functools.cache
def class_path(boot: str) -> list[Path]:
    build = (rig.ROOT / "clients/java/run", "build", "tests/system/spring/service", boot)
    return [Path(entry) for entry in rig.run(*build).strip().split(":")]


def build() -> None:
    for boot in BOOTS:
        class_path(boot)


MARKS = [pytest.mark.slow, pytest.mark.prepare(call=build)]


class Replica(rig.Process):
    def __init__(self, stack: contextlib.ExitStack, name: str) -> None:
        super().__init__(stack, rig.new_folder(stack) / f"{name}.log")
        self.name = name
        self.address = rig.reserve_address(stack)
        # pytest shows this if the test fails.
        stack.callback(lambda: print(f"{name}:\n{self.log.read_text()[-6_000:]}"))

    def has_started(self) -> bool:
        assert self.is_running, f"{self.name} has exited"
        return "Started Shop" in self.log.read_text()

    def get(self, path: str) -> tuple[int, Any]:
        return rig.request(self.address, "GET", path, seconds=SLOW_SECONDS_MAX)

    def problems(self, component: str) -> str:
        """The problems of a health component, which is DOWN exactly if it has some."""
        _, health = self.get(f"/actuator/health/{component}")
        problems = health["details"]["problems"]
        assert health["status"] == ("DOWN" if problems else "UP")
        return " ".join(problems)

    def wait_for_problem(self, component: str, text: str) -> None:
        rig.until(text, lambda: text in self.problems(component), pause_min=0.5)


class Shop:
    def __init__(self, stack: contextlib.ExitStack, boot: str) -> None:
        self._stack = stack
        self._class_path = class_path(boot)
        self.cluster = rig.Tenure(stack, secure=True)
        self.access_file = self.cluster.folder / "shop.json"
        self.create_token()
        self.database = rig.Postgres(stack)
        self.database.query(SCHEMA)
        self._redis = rig.reserve_address(stack)
        host, port = self._redis.split(":")
        redis = ["redis-server", "--bind", host, "--port", port, "--save", ""]
        rig.start_server(stack, redis, lambda log: "Ready to accept" in log)

    def create_token(self) -> None:
        """Creates or replaces the access file."""
        new = self.access_file.with_suffix(".new")
        rights = ("--role=app", "--namespace=default", f"--access-file={new}")
        self.cluster.operate("token", "create", "shop", *rights)
        new.replace(self.access_file)

    def start(
        self,
        name: str,
        *properties: str,
        has_starter: bool = True,
        prefix: str = "shop/",
    ) -> Replica:
        replica = Replica(self._stack, name)
        host, port = replica.address.split(":")
        settings = [
            f"server.address={host}",
            f"server.port={port}",
            f"shop.replica={name}",
            f"spring.datasource.url=jdbc:postgresql://127.0.0.1:{self.database.port}/postgres",
            f"spring.datasource.username={self.database.superuser}",
            f"spring.data.redis.url=redis://{self._redis}",
            "spring.task.scheduling.pool.size=2",
            "management.endpoint.health.show-details=always",
            f"tenure.access-file={self.access_file}",
            f"tenure.prefix={prefix}",
            *properties,
        ]
        jars = [jar for jar in self._class_path if has_starter or "tenure-" not in jar.name]
        command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
        command += ["-cp", ":".join(map(str, jars)), "example.shop.Shop"]
        replica.spawn([*command, *(f"--{setting}" for setting in settings)])
        rig.until(f"{name} to start", replica.has_started, SLOW_SECONDS_MAX, pause_min=0.5)
        return replica

    def count(self, condition: str) -> int:
        """The number of sections that meet an SQL condition."""
        return int(self.database.query(f"SELECT count(*) FROM sections WHERE {condition}"))

    def wait_for(self, condition: str, count: int = 1) -> None:
        rig.until(condition, lambda: self.count(condition) >= count, pause_min=0.5)

    def start_job(self, name: str) -> None:
        rig.until("the job", lambda: f"shop/{name}" in self.cluster.operate("jobs"), pause_min=0.5)
        self.cluster.operate("jobs", f"shop/{name}", "--run")

    def lease(self, name: str) -> Any:
        return self.cluster.members[0].ask(f"/v1/leases/default/shop/{name}")
