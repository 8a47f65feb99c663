"""Elections and `lead` of `tenure.sync`, against a real server."""

import queue
import time
from concurrent.futures import ThreadPoolExecutor

from forked import forked
from server import ServerTest, run_program

import tenure

TERMINATED = """
import contextlib, os, signal, sys, time, tenure
session = tenure.sync.connect()
election = session.election(sys.argv[1], ttl=300)
if handler := {"stop": election.stop, "close": session.close}.get(sys.argv[2]):
    signal.signal(signal.SIGTERM, lambda *_: handler())

def work(guard):
    try:
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(300)
    finally:
        print(session.check(guard.name, guard.token).token == guard.token)

election.lead(work)
if sys.argv[2] == "close":
    with contextlib.suppress(tenure.Unavailable):
        print("still open", session.count())
"""


class SyncElections(ServerTest):
    def setUp(self) -> None:
        self.threads = self.enterContext(ThreadPoolExecutor(1))
        self.session = self.enterContext(tenure.sync.connect(self.server.listen))
        self.other = self.enterContext(tenure.sync.connect(self.server.listen))
        self.election = self.session.election(self.name, ttl=300, value="v")

    def test_campaign_and_observe(self) -> None:
        leaders = self.other.election(self.name).observe()
        self.assertIsNone(next(leaders))
        guard = self.election.campaign()
        self.assertEqual(next(leaders), tenure.Leader(guard.holder, guard.token, "v"))
        self.assertEqual(forked(lambda: self.election.health().leading), False)
        self.election.resign()
        self.assertEqual([next(leaders), self.election.leader()], [None, None])

    def test_revoke_interrupts_the_work_and_lead_continues(self) -> None:
        terms: list[int] = []

        def work(guard: tenure.sync.Guard) -> str:
            terms.append(guard.token)
            if len(terms) == 1:
                self.other.revoke(self.name, guard.token)
                time.sleep(60)
                self.fail("the work was not interrupted")
            return "done"

        self.assertEqual((self.election.lead(work), len(set(terms))), ("done", 2))
        self.assertIsNone(self.other.get(self.name).held)

    def test_close_stops_lead_in_another_thread(self) -> None:
        steps: queue.Queue[object] = queue.Queue()

        def work(guard: tenure.sync.Guard) -> None:
            try:
                steps.put("started")
                guard.lost()
            finally:
                steps.put(guard.is_held())

        lead = self.threads.submit(self.election.lead, work)
        steps.get(timeout=30)
        self.session.close()
        self.assertEqual([lead.result(30), steps.get(timeout=30)], [None, True])
        self.assertIsNone(self.other.get(self.name).held)

    def test_sigterm_ends_the_work_and_then_the_term(self) -> None:
        for handler, code in (("none", 143), ("stop", 0), ("close", 0)):
            with self.subTest(handler):
                ran = run_program(
                    "-c", TERMINATED, self.name, handler, TENURE_ENDPOINTS=self.server.listen
                )
                self.assertEqual(ran, (code, "True\n"))
                self.assertIsNone(self.other.get(self.name).held)
