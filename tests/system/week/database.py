"""The database of one service, which records its statements and can block them: see audit.sql."""

import contextlib
import json
import re
from pathlib import Path

import psycopg
from rig import ROOT, Postgres

from .history import Section

FLAGS = ["--log_line_prefix=%d %p %n ", "--log_error_verbosity=terse"]
FLAGS += ["--log_min_error_statement=panic", "--autovacuum=off"]
SCHEMA = [ROOT / "examples/web.sql", Path(__file__).with_name("audit.sql")]


class AuditedDatabase:
    """`server` must have `FLAGS`."""

    def __init__(self, stack: contextlib.ExitStack, server: Postgres) -> None:
        database = server.new_database()
        database.query("".join(file.read_text() for file in SCHEMA))
        self.url = database.url
        self._record = re.compile(rf"^{database.name} (\d+) (\S+) (\w+): +(.*)", re.MULTILINE)
        self._log = stack.enter_context(server.log.open())
        self._partial_line = ""
        self._sections: list[Section] = []
        #: The sections that have not ended, by the pid of their backend.
        self._running: dict[str, Section] = {}

    def sections(self) -> list[Section]:
        text, _, self._partial_line = (self._partial_line + self._log.read()).rpartition("\n")
        for pid, at, level, message in self._record.findall(text):
            if message.startswith("begins "):
                section = Section(start=float(at), **json.loads(message.removeprefix("begins ")))
                self._sections.append(section)
                self._running[pid] = section
            elif pid in self._running and (message == "ends" or level in ("ERROR", "FATAL")):
                section = self._running.pop(pid)
                section.end = float(at)
                section.error = "" if message == "ends" else message
        return self._sections

    def running(self, lease: str) -> Section | None:
        self.sections()
        return next((it for it in self._running.values() if it.lease == lease), None)

    def break_sweeps(self) -> None:
        """From now on, each statement of the leader fails."""
        with psycopg.connect(self.url, autocommit=True) as connection:
            connection.execute("ALTER TABLE sweeps ADD CHECK (false) NOT VALID")

    def block(self, replica: str, lease: str) -> psycopg.Connection:
        """Blocks the replica's statements under this lease until the connection is closed."""
        connection = psycopg.connect(self.url, autocommit=True)
        connection.execute("SELECT pg_advisory_lock(hashtext(%s), hashtext(%s))", [replica, lease])
        return connection
