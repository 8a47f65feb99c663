"""examples/recipes/celery_app.py, with Redis as the broker."""

import itertools
import re
from datetime import datetime, timedelta

from celery import Celery
from rig import reserve_address, start_server

from .machines import Machine, RecipeTest

BEAT = "celery --app celery_app beat --loglevel INFO"
LOCKED_BEAT = f"tenure run --standby billing/beat -- {BEAT}"
#: The schedule's period, less the precision of the log.
PERIOD = timedelta(seconds=2, milliseconds=-1)


def times(beat: Machine, event: str) -> list[datetime]:
    found = re.findall(rf"^\[(.{{23}}): INFO/\w+\] {event}", beat.log(), re.MULTILINE)
    return [datetime.fromisoformat(text) for text in found]


def ticks(beat: Machine) -> list[datetime]:
    return times(beat, "Scheduler: Sending due task invoices")


def doubled_ticks(beats: list[Machine]) -> list[datetime]:
    """The ticks that came less than a period after a tick of another beat."""
    merged = sorted((tick, index) for index, beat in enumerate(beats) for tick in ticks(beat))
    pairs = itertools.pairwise(merged)
    return [tick for (last, a), (tick, b) in pairs if a != b and tick - last < PERIOD]


def steps(worker: Machine) -> list[tuple[str, str, int]]:
    """The process, the action and the token of each line that the task has logged."""
    found = re.findall(r"/(ForkPoolWorker-\d+)\] .* (begins|ends) with token (\d+)", worker.log())
    return [(process, action, int(token)) for process, action, token in found]


class CeleryTest(RecipeTest):
    def setUp(self) -> None:
        super().setUp()
        host, port = reserve_address(self.stack).split(":")
        command = ["redis-server", "--bind", host, "--port", port, "--save", ""]
        start_server(self.stack, command, lambda log: "Ready to" in log)
        self.environment["CELERY_BROKER_URL"] = f"redis://{host}:{port}"

    def start_worker(self, app: str) -> Machine:
        options = "--pool prefork --concurrency 3 --loglevel INFO --without-mingle"
        worker = self.start(f"celery --app {app} worker {options}")
        self.until("the worker", lambda: " ready." in worker.log())
        return worker

    def ticking(self, beats: list[Machine]) -> Machine:
        """Waits until one of the beats has ticked twice."""
        return self.until("ticks", lambda: next((b for b in beats if len(ticks(b)) >= 2), None))

    def test_one_beat_ticks_through_a_kill_and_a_sigterm(self) -> None:
        worker = self.start_worker("celery_app")
        beats = [self.start(LOCKED_BEAT) for _ in range(3)]
        first = self.ticking(beats)
        first.kill()
        second = self.ticking([beat for beat in beats if beat is not first])
        second.process.terminate()
        third = self.ticking([beat for beat in beats if beat not in (first, second)])
        third.process.terminate()
        third.exit_code()

        self.assertEqual(doubled_ticks(beats), [])
        ends = self.tenure.ends("billing/beat")
        self.assertEqual([ends[token] for token in sorted(ends)], ["expired", *["released"] * 2])
        # A beat logs a tick before it sends it, so each signal can have prevented one task.
        logged = sum(len(ticks(beat)) for beat in beats)
        self.until("the tasks", lambda: worker.log().count(" succeeded in ") >= logged - 3)
        self.assertLessEqual(worker.log().count("] received"), logged)

    def test_beats_without_the_lock_double_their_ticks(self) -> None:
        beats = [self.start(BEAT) for _ in range(2)]
        self.until("a doubled tick", lambda: doubled_ticks(beats))

    def test_returning_beat_does_not_repeat_the_ticks_of_another(self) -> None:
        first = self.ticking([self.start(LOCKED_BEAT)])
        other = self.start(LOCKED_BEAT)
        first.process.terminate()
        self.ticking([other]).process.terminate()
        first.exit_code()
        returned = self.ticking([self.start(LOCKED_BEAT, first.folder)])
        delay = ticks(returned)[0] - times(returned, "beat: Starting")[0]
        self.assertGreaterEqual(delay, PERIOD)

    def test_prefork_tasks_take_turns(self) -> None:
        self.check_turns("celery_app")

    def test_prefork_tasks_take_turns_after_a_lock_at_import(self) -> None:
        self.check_turns("early_lock")

    def check_turns(self, app: str) -> None:
        worker, count = self.start_worker(app), 9
        with Celery(broker=self.environment["CELERY_BROKER_URL"]) as client:
            for _ in range(count):
                client.send_task("celery_app.send_invoices")
        outcome = re.compile(r"\] (succeeded|raised) ")
        self.until("the tasks", lambda: len(outcome.findall(worker.log())) == count)
        self.assertEqual(outcome.findall(worker.log()), ["succeeded"] * count, worker.log())

        processes, actions, tokens = zip(*steps(worker), strict=True)
        self.assertGreater(len(set(processes)), 1)
        self.assertEqual(actions, ("begins", "ends") * count)
        self.assertEqual(list(tokens[::2]), sorted(set(tokens)))
        worker.process.terminate()
        self.assertEqual(worker.exit_code(), 0, worker.log())
