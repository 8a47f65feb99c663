"""Elections and `lead` of `tenure.sync`, against a real server."""

import contextlib
import queue
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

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
        guard.sleep(300)
    finally:
        print(session.check(guard.name, guard.token).token == guard.token)

election.lead(work)
if sys.argv[2] == "close":
    with contextlib.suppress(tenure.Unavailable):
        print("still open", session.count())
"""

FORKING = """
import os, sys, warnings, tenure
warnings.simplefilter("ignore", DeprecationWarning)  # About a fork with threads.
terms = []

def work(guard):
    terms.append(guard.token)
    if len(terms) == 1 and os.fork():
        guard.release()
        os.wait()
        sys.exit()
    return "child"

print(tenure.sync.connect().election(sys.argv[1]).lead(work), len(terms))
"""


class SyncElections(ServerTest):
    def setUp(self) -> None:
        self.threads = self.enterContext(ThreadPoolExecutor(1))
        self.session = self.enterContext(tenure.sync.connect(self.server.address))
        self.other = self.enterContext(tenure.sync.connect(self.server.address))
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
                guard.sleep(60)
                self.fail("the work was not interrupted")
            return "done"

        self.assertEqual((self.election.lead(work), len(set(terms))), ("done", 2))
        self.assertIsNone(self.other.get(self.name).held)

    def assert_steps_down_after_the_work(self, step_down: Callable[[], None]) -> None:
        steps: queue.Queue[object] = queue.Queue()

        def work(guard: tenure.sync.Guard) -> None:
            try:
                steps.put("started")
                guard.lost()
            finally:
                steps.put(guard.remaining() > 0)
                self.election.stop()

        lead = self.threads.submit(self.election.lead, work)
        steps.get(timeout=30)
        step_down()
        self.assertIsNone(self.other.get(self.name).held)
        self.assertEqual([lead.result(30), steps.get(timeout=30)], [None, True])

    def test_close_stops_lead_in_another_thread(self) -> None:
        self.enterContext(mock.patch("tenure.sync.runner.CLOSE_SECONDS", 60))
        self.assert_steps_down_after_the_work(self.session.close)

    def test_resign_steps_down_after_the_work(self) -> None:
        self.assert_steps_down_after_the_work(self.election.resign)

    def test_loss_of_an_inner_lease_does_not_hide_the_end_of_the_term(self) -> None:
        job = self.session.hold(f"{self.name}/job", ttl=300)
        continued: list[bool] = []

        def stop_both() -> None:
            self.election.stop()
            self.session.revoke(job.name, job.token, now=True)
            self.assertRaises(tenure.LeaseLost, job.set_value, "notices the loss")
            job.ensure_held()

        def work(_: tenure.sync.Guard) -> None:
            with contextlib.suppress(tenure.LeaseLost):
                job.run(stop_both)
            continued.append(True)

        self.assertEqual((self.election.lead(work), continued), (None, []))

    def test_forked_child_of_the_work_does_not_campaign(self) -> None:
        ran = run_program("-c", FORKING, self.name, TENURE_ENDPOINTS=self.server.address)
        self.assertEqual(ran, (0, "None 1\n"))

    def test_work_that_has_outlasted_the_close_is_healthy_after_its_end(self) -> None:
        started, finish = threading.Event(), threading.Event()
        self.addCleanup(finish.set)

        def work(guard: tenure.sync.Guard) -> None:
            try:
                started.set()
                guard.lost()
            finally:
                finish.wait()

        lead = self.threads.submit(self.election.lead, work)
        started.wait(30)
        with mock.patch("tenure.sync.runner.CLOSE_SECONDS", 0):
            self.session.close()
        clock = self.session._inner.clock
        with mock.patch.object(clock, "now", return_value=clock.now() + 300 * 10**9):
            self.assertFalse(self.election.health().healthy)
            self.assertIsNotNone(self.other.get(self.name).held)
            finish.set()
            lead.result(30)
            self.assertTrue(self.election.health().healthy)
        self.other.wait(self.name, timeout=60)

    def test_sigterm_ends_the_work_and_then_the_term(self) -> None:
        for handler, code in (("none", 143), ("stop", 0), ("close", 0)):
            with self.subTest(handler):
                ran = run_program(
                    "-c", TERMINATED, self.name, handler, TENURE_ENDPOINTS=self.server.address
                )
                self.assertEqual(ran, (code, "True\n"))
                self.assertIsNone(self.other.get(self.name).held)
