"""Judges the databases by what they do: a writer for each node tries to commit all the time.

A primary stops accepting writes only by a shutdown, which ends its connections. So a database was
writable for the whole time between two commits on one connection. That time is a `Period`. Neither
Patroni's nor Tenure's view is consulted.
"""

import contextlib
import itertools
import threading
import time
from dataclasses import dataclass

import psycopg
from rig import until

from .nodes import Node

INTERVAL_SECONDS = 0.05


@dataclass
class Period:
    #: When the connection's first commit had returned.
    start: float
    #: When its latest commit was sent. It is before `start` until the second commit.
    end: float


class Writer:
    def __init__(self, stack: contextlib.ExitStack, node: Node) -> None:
        self.node = node
        self.periods: list[Period] = []
        #: The number of the latest committed row. Every attempt has a new number.
        self.row = 0
        self._numbers = itertools.count(1)
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()
        stack.callback(self._thread.join)
        stack.callback(self._stopped.set)

    def wait_for_write(self, after_seconds: float = 0) -> Period:
        """Waits for a commit that is sent at least this long from now, and returns its period."""
        since = time.monotonic() + after_seconds
        until(
            f"{self.node.name} to accept a write",
            lambda: self.periods and self.periods[-1].end > since,
        )
        return self.periods[-1]

    def wait_for_replication(self, replica: Node) -> None:
        """Waits until `replica` has a row that this node commits from now on."""
        self.wait_for_write()
        row = (self.node.name, self.row)

        def has_row() -> bool:
            with contextlib.suppress(psycopg.Error), psycopg.connect(replica.url) as connection:
                query = "SELECT 1 FROM writes WHERE node = %s AND number = %s"
                return connection.execute(query, row).fetchone() is not None
            return False

        until(f"{replica.name} to replicate from {self.node.name}", has_row)

    def check_running(self) -> None:
        assert self._thread.is_alive(), f"the writer of {self.node.name} has failed"

    def _run(self) -> None:
        while not self._stopped.wait(INTERVAL_SECONDS):
            with contextlib.suppress(psycopg.Error):
                self._write_until_disconnected()

    def _write_until_disconnected(self) -> None:
        period = None
        with psycopg.connect(self.node.url, autocommit=True) as connection:
            while not self._stopped.wait(INTERVAL_SECONDS):
                sent, number = time.monotonic(), next(self._numbers)
                try:
                    if period is None:
                        connection.execute(
                            "CREATE TABLE IF NOT EXISTS writes (node text, number int)"
                        )
                    connection.execute(
                        "INSERT INTO writes VALUES (%s, %s)", (self.node.name, number)
                    )
                except psycopg.errors.ReadOnlySqlTransaction:
                    continue
                self.row = number
                if period is None:
                    period = Period(time.monotonic(), sent)
                    self.periods.append(period)
                period.end = sent


class TwoPrimaries(AssertionError):
    pass


class Demoted(AssertionError):
    pass


def check_one_primary(first: Writer, second: Writer) -> None:
    """Fails if both databases were ever writable at the same time."""
    for writer in (first, second):
        writer.check_running()
    for one, other in itertools.product(first.periods, second.periods):
        if one.start < other.end and other.start < one.end:
            seconds = min(one.end, other.end) - max(one.start, other.start)
            raise TwoPrimaries(f"both databases accepted writes for {seconds:.2f} s")


def check_no_demotion(writer: Writer, period: Period) -> None:
    """Fails unless the connection of `period` still commits."""
    if writer.wait_for_write() is not period:
        raise Demoted(f"{writer.node.name} stopped accepting writes")
