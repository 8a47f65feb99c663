"""A statement of psycopg must not outlast the work that sent it."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
from rig import Postgres, until
from server import ServerTest

import tenure

STATEMENT = "SELECT pg_sleep(60)"


class Statement(ServerTest):
    def test_cancellation_ends_the_statement_before_the_release(self) -> None:
        database = Postgres(self.enterContext(contextlib.ExitStack()))
        threads = self.enterContext(ThreadPoolExecutor(2))
        session = self.enterContext(tenure.sync.connect(self.server.address))

        def is_running() -> bool:
            active = f"state = 'active' AND query = '{STATEMENT}'"
            return database.query(f"SELECT count(*) FROM pg_stat_activity WHERE {active}") != "0"

        def work(_: tenure.sync.Guard) -> None:
            with psycopg.connect(database.url, autocommit=True) as connection:
                connection.execute(STATEMENT)

        def stop(election: tenure.sync.Election) -> None:
            until("the statement", is_running)
            election.stop()

        def lead() -> bool:
            election = session.election(self.name, ttl=300)
            stopped = threads.submit(stop, election)
            election.lead(work)
            stopped.result()
            return is_running()

        assert threading.current_thread() is threading.main_thread()
        self.assertFalse(threads.submit(lead).result(), "in another thread")
        self.assertFalse(lead(), "in the main thread")
