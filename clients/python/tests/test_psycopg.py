"""A statement of psycopg must not outlast the work that sent it."""

import contextlib
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
from rig import Postgres, until
from server import ServerTest

import tenure

STATEMENT = "SELECT pg_sleep(60)"
#: SIGTERM ends a greenlet with GreenletExit, which psycopg does not know.
IN_GREENLET = """
from gevent import monkey, sleep, spawn
monkey.patch_all()
import sys, psycopg, tenure
address, name, url, statement = sys.argv[1:]
session = tenure.sync.connect(address)

def work():
    with session.hold(name, ttl=300), psycopg.connect(url, autocommit=True) as connection:
        connection.execute(statement)

spawn(work)
sleep(300)
"""


class Statement(ServerTest):
    def setUp(self) -> None:
        self.database = Postgres(self.enterContext(contextlib.ExitStack()))

    def is_running(self) -> bool:
        active = f"state = 'active' AND query = '{STATEMENT}'"
        return self.database.query(f"SELECT count(*) FROM pg_stat_activity WHERE {active}") != "0"

    def test_sigterm_ends_the_statement_of_a_greenlet(self) -> None:
        arguments = (self.server.address, self.name, self.database.url, STATEMENT)
        program = self.enterContext(
            subprocess.Popen([sys.executable, "-c", IN_GREENLET, *arguments])
        )
        self.addCleanup(program.kill)
        until("the statement", self.is_running)
        program.terminate()
        self.assertEqual(program.wait(60), 143)
        self.assertFalse(self.is_running())

    def test_cancellation_ends_the_statement_before_the_release(self) -> None:
        threads = self.enterContext(ThreadPoolExecutor(2))
        session = self.enterContext(tenure.sync.connect(self.server.address))

        def work(_: tenure.sync.Guard) -> None:
            with psycopg.connect(self.database.url, autocommit=True) as connection:
                connection.execute(STATEMENT)

        def stop(election: tenure.sync.Election) -> None:
            until("the statement", self.is_running)
            election.stop()

        def lead() -> bool:
            election = session.election(self.name, ttl=300)
            stopped = threads.submit(stop, election)
            election.lead(work)
            stopped.result()
            return self.is_running()

        assert threading.current_thread() is threading.main_thread()
        self.assertFalse(threads.submit(lead).result(), "in another thread")
        self.assertFalse(lead(), "in the main thread")
