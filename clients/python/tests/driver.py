"""The driver for the conformance suite: see tests/conformance/driver.md in the repository's root.

It uses the asyncio API or, with `--sync`, `tenure.sync` with one thread for each request.
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import gc
import importlib
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from driver_runs import FOREVER, Runs
from driver_shards import ShardWork
from forked import forked

import tenure

Fields = dict[str, Any]

IS_SYNC = "--sync" in sys.argv
METHODS = {"claim": "claim", "acquire": "hold", "slot": "hold", "all": "hold_all"}
LEAD_OPTIONS = ("stop_margin", "restart_after")
DURATIONS = {
    "ttl_ms": "ttl",
    "timeout_ms": "timeout",
    "cooldown_ms": "cooldown",
    "remember_ms": "remember",
    "stop_margin_ms": "stop_margin",
    "restart_after_ms": "restart_after",
    "retry_after_ms": "retry_after",
    "catch_up_ms": "catch_up",
    "max_time_ms": "max_time",
    "finish_within_ms": "finish_within",
}
PLAIN = ("holder", "slots", "value", "now", "why", "at_most_once", "attempts", "report_messages")

_output = threading.Lock()


class WorkError(Exception):
    """The failure of the work that `fail` asks for."""

    def __init__(self) -> None:
        super().__init__("the work has failed, as requested")


def write(line: Fields) -> None:
    with _output:
        print(json.dumps(line), flush=True)


async def call(method: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Calls a method of either API."""
    if not IS_SYNC:
        return await method(*args, **options)
    # A reused thread would own the guards of its earlier requests.
    thread = concurrent.futures.ThreadPoolExecutor(1)
    try:
        return await asyncio.wrap_future(thread.submit(method, *args, **options))
    finally:
        thread.shutdown(wait=False)


def options_of(request: Fields) -> Fields:
    options = {name: request[ms] / 1_000 for ms, name in DURATIONS.items() if ms in request}
    return options | {name: request[name] for name in PLAIN if name in request}


def described(who: tenure.Leader | tenure.Held | None) -> Fields | None:
    if who is None:
        return None
    value = {} if who.value is None else {"value": who.value}
    return {"holder": who.holder, "token": str(who.token), **value}


def work_of(request: Fields, started: Callable[[], object] | None = None) -> Callable[[Any], Any]:
    """The work of a `lead`, or of a job, which calls `started` instead of sending that event. It
    returns normally after its cancellation."""
    linger = request.get("linger_ms", 0) / 1_000

    def report(event: str, guard: Any) -> None:
        if event == "started" and started is not None:
            started()
            return
        write({"event": request["id"], event: str(guard.token)})
        if request.get("fail"):
            raise WorkError

    async def work(guard: tenure.Guard) -> None:
        report("started", guard)
        if request.get("returns"):
            return
        if request.pop("drop_cancellation", False):
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Future()
        try:
            await asyncio.Future()
        except asyncio.CancelledError:
            report("cancelled", guard)
            await asyncio.sleep(linger)
            report("stopped", guard)

    def blocking_work(guard: tenure.sync.Guard) -> None:
        report("started", guard)
        if request.get("returns"):
            return
        if request.pop("drop_cancellation", False):
            with contextlib.suppress(tenure.sync.Cancelled):
                guard.sleep(FOREVER)
        try:
            guard.sleep(FOREVER)
        except tenure.sync.Cancelled:
            report("cancelled", guard)
            time.sleep(linger)
            report("stopped", guard)

    return blocking_work if IS_SYNC else work


class Job:
    """A job with `linger_ms`."""

    def __init__(self, request: Fields, guard: Any) -> None:
        loop = asyncio.get_running_loop()
        self.started = asyncio.Event()
        self._guard = guard
        self._work = work_of(request, lambda: loop.call_soon_threadsafe(self.started.set))
        # A thread has no cancellation of its own. Its caller cancels it through an outer `run`.
        self._outer = testing().FakeSyncGuard() if IS_SYNC else None
        self.result = asyncio.create_task(self._run())

    async def stop(self) -> None:
        if self._outer is None:
            self.result.cancel()
        else:
            await call(self._outer.lose)

    async def _run(self) -> None:
        if self._outer is None:
            async with self._guard:
                await self._guard.run(self._work, self._guard)
        else:
            await call(self._outer.run, self._run_blocking)

    def _run_blocking(self) -> None:
        with self._guard:
            self._guard.run(self._work, self._guard)


class LockCall:
    """An `acquire` or `slot`, which `stop` cancels in the same way as a job."""

    def __init__(self, hold: Callable[[], Any]) -> None:
        self._outer = testing().FakeSyncGuard() if IS_SYNC else None
        self._guards: list[Any] = []
        self._task = asyncio.create_task(self._run(hold))

    async def guard(self) -> Any:
        """None if the call was cancelled before it returned."""
        with contextlib.suppress(asyncio.CancelledError, tenure.LeaseLost):
            await self._task
        return self._guards[0] if self._guards else None

    async def stop(self) -> None:
        if self._outer is None:
            self._task.cancel()
        else:
            await call(self._outer.lose)

    async def _run(self, hold: Callable[[], Any]) -> None:
        if self._outer is None:
            self._guards.append(await hold())
        else:
            await call(self._outer.run, lambda: self._guards.append(hold()))


async def with_lock(session: Any, request: Fields) -> None:
    hold = functools.partial(session.hold, request["name"], **options_of(request))

    def run_blocking() -> None:
        with hold() as guard:
            guard.run(work_of(request), guard)

    if IS_SYNC:
        await call(run_blocking)
    else:
        async with hold() as guard:
            await guard.run(work_of(request), guard)


async def cycle(session: Any, request: Fields, name: str, start: threading.Barrier) -> None:
    options = options_of(request)

    def cycle_blocking() -> None:
        start.wait()
        for _ in range(request["rounds"]):
            with session.hold(name, **options):
                pass

    if IS_SYNC:
        await call(cycle_blocking)
    else:
        for _ in range(request["rounds"]):
            async with session.hold(name, **options):
                pass


async def schedule(session: Any, request: Fields, name: str) -> None:
    def blocking_job(guard: Any) -> None:
        write({"event": request["id"], "started": str(guard.token)})
        if request.get("fail"):
            raise WorkError

    async def job(guard: tenure.Guard) -> None:
        blocking_job(guard)

    options = options_of(request) | {"cron": request["cron"], "zone": "UTC"}
    await call(session.schedule, name, blocking_job if IS_SYNC else job, **options)


async def fan_out(session: Any, request: Fields) -> None:
    """Runs `count` workers at once, each with its own lease, and reports how each one ends."""
    # Threads start so slowly that the first would finish before the last exists.
    start = threading.Barrier(request["count"])
    if IS_SYNC and request["op"] == "schedules":
        # As the manual advises. With 10,000 threads, a full collection can outlast a lease.
        gc.set_threshold(700, 10, 10_000)

    async def run(name: str) -> None:
        try:
            if request["op"] == "cycles":
                await cycle(session, request, name, start)
            else:
                await schedule(session, request, name)
        except tenure.TenureError as error:
            write({"event": request["id"], "failed": repr(error)})
        else:
            write({"event": request["id"], "finished": name})

    await asyncio.gather(*(run(f"{request['name']}/{index}") for index in range(request["count"])))


def testing() -> Any:
    """The kit may import pytest, which would slow down every driver's start."""
    return importlib.import_module("tenure.testing")


class Driver:
    def __init__(self, session: tenure.Session | tenure.sync.Session) -> None:
        self.session = session
        #: The operation and the guard of each successful request, by its id.
        self.guards: dict[int, tuple[str, Any]] = {}
        #: The election of each `campaign` and `lead`, by its id.
        self.elections: dict[int, Any] = {}
        self.jobs: dict[int, Job] = {}
        self.lock_calls: dict[int, LockCall] = {}
        self.workers: dict[int, tenure.sync.Session] = {}
        self.schedules: dict[int, asyncio.Task[None]] = {}
        self.runs = Runs(write)
        self.stack = contextlib.AsyncExitStack()

    async def respond(self, request: Fields) -> None:
        handler = (
            self.take if request["op"] in METHODS else self.use if "guard" in request else self.ask
        )
        try:
            response = await handler(request)
        except tenure.Refused as no:
            response = {"error": "refused", "code": no.code, "message": str(no)}
            if isinstance(no, tenure.Done):
                response |= {"done": True, "done_by": no.end and no.end.holder}
        except tenure.LeaseLost as error:
            response = {"error": "refused", "code": "lost", "message": str(error)}
            if error.lost.why in ("cancelled", "closed"):
                response = {"error": "interrupted", "message": str(error)}
        except ValueError as error:
            response = {"error": "refused", "code": "bad_request", "message": str(error)}
            if request["op"] == "occurrence" or "stop_margin_ms" in request:
                response = {"error": "usage", "message": str(error)}
        except (tenure.Unavailable, tenure.Unknown) as error:
            response = {"error": type(error).__name__.lower(), "message": str(error)}
        except tenure.OtherCluster as error:
            response = {"error": "other_cluster", "message": str(error)}
        except WorkError:
            response = {"error": "work"}
        write({"id": request["id"], **response})

    async def take(self, request: Fields) -> Fields:
        op = request["op"]
        names = request["names" if op == "all" else "name"]
        hold = functools.partial(getattr(self.session, METHODS[op]), names, **options_of(request))
        if request.get("stoppable"):
            lock_call = self.lock_calls[request["id"]] = LockCall(hold)
            guard = await lock_call.guard()
            if guard is None:
                return {"error": "interrupted"}
        else:
            guard = await call(hold)
        await self.keep(request, guard)
        if op == "all":
            return {"tokens": {name: str(guard[name].token) for name in names}}
        return {"token": str(guard.token)} | ({"slot": guard.slot} if op == "slot" else {})

    async def keep(self, request: Fields, guard: Any) -> None:
        self.guards[request["id"]] = (request["op"], guard)
        if "linger_ms" in request:
            job = self.jobs[request["id"]] = Job(request, guard)
            await job.started.wait()

    async def ask(self, request: Fields) -> Fields:
        session, name = self.session, request.get("name")
        match request["op"]:
            case "occurrence":
                guard = await call(session.once_for, name, request["key"], **options_of(request))
                await self.keep(request, guard)
                return {"token": str(guard.token), "key": guard.occurrence}
            case "watch":
                watcher = await call(session.watch, name=name, after=int(request["after"]))
                event = await call(next if IS_SYNC else anext, watcher)
                return {"revision": str(event.revision)}
            case "get":
                return described((await call(session.get, name)).held) or {}
            case "list":
                leases = await call(session.list, prefix=request["prefix"])
                return {"names": [lease.name for lease in leases]}
            case "history":
                ends = [entry.end for entry in await call(session.history, name)]
                return {"ends": [{"token": str(end.token), "why": end.why} for end in ends]}
            case "queue":
                queue = await call(session.queue, name)
                return {"waiters": [waiter.holder for waiter in queue.waiters]}
            case "check":
                await call(session.check, name, int(request["token"]))
            case "revoke":
                await call(session.revoke, name, int(request["token"]), **options_of(request))
            case "campaign" | "leader" | "observe" | "lead":
                return await self.elect(request)
            case "with_lock":
                await with_lock(session, request)
            case "cycles" | "schedules":
                await fan_out(session, request)
            case "schedule":
                await self.schedule(request)
            case "shards":
                await self.shards(request)
            case "finish":
                self.runs.finish(request)
            case "close":
                await call(session.close)
            case "kit":
                return {"endpoint": self.stack.enter_context(testing().Server()).endpoint}
            case "stop" if request["call"] in self.jobs:
                await self.jobs[request["call"]].stop()
            case "stop" if request["call"] in self.lock_calls:
                await self.lock_calls[request["call"]].stop()
            case "stop" if request["call"] in self.workers:
                await call(self.workers[request["call"]].close)
            case "stop" if request["call"] in self.schedules:
                if IS_SYNC:
                    return {"error": "unsupported"}
                self.schedules[request["call"]].cancel()
            case "stop":
                self.elections[request["call"]].stop()
            case "health" if "call" not in request:
                sessions = (session, *self.workers.values())
                return {"healthy": all(one.health().healthy for one in sessions)}
            case "health":
                health = self.elections[request["call"]].health()
                return {"healthy": health.healthy, "leading": health.leading}
            case _:
                return {"error": "unsupported"}
        return {}

    async def schedule(self, request: Fields) -> None:
        job = functools.partial(self.runs.blocking_job if IS_SYNC else self.runs.job, request)
        options = options_of(request) | {"cron": request["cron"], "zone": "UTC"}
        task = asyncio.create_task(call(self.session.schedule, request["name"], job, **options))
        self.schedules[request["id"]] = task
        with contextlib.suppress(asyncio.CancelledError):
            await task

    async def shards(self, request: Fields) -> None:
        work, options = ShardWork(write, request), options_of(request) | {"count": request["count"]}
        if IS_SYNC:  # Only a close ends this call.
            session = self.workers[request["id"]] = tenure.sync.open(exit_if_stuck=False)
            await call(session.shards, request["name"], work.block, **options)
            return
        task = asyncio.create_task(call(self.session.shards, request["name"], work.run, **options))
        self.schedules[request["id"]] = task
        with contextlib.suppress(asyncio.CancelledError):
            await task

    async def elect(self, request: Fields) -> Fields:
        options = options_of(request)
        lead_options = {name: options.pop(name) for name in LEAD_OPTIONS if name in options}
        election: Any = self.session.election(request["name"], **options)
        self.elections[request["id"]] = election
        match request["op"]:
            case "campaign":
                guard = await call(election.campaign)
                self.guards[request["id"]] = ("campaign", guard)
                return {"token": str(guard.token)}
            case "leader":
                return {"leader": described(await call(election.leader))}
            case "observe":
                leaders = election.observe()
                while True:
                    leader = await call(next if IS_SYNC else anext, leaders)
                    write({"event": request["id"], "leader": described(leader)})
        await call(election.lead, work_of(request), **lead_options)
        return {}

    async def use(self, request: Fields) -> Fields:
        taken_by, guard = self.guards[request["guard"]]
        match request["op"]:
            case "held":
                time.sleep(request.get("block_ms", 0) / 1_000)
                return {"held": guard.is_held()}
            case "fork":
                return {"held": forked(guard.is_held)}
            case "lost":
                await call(guard.lost)
            case "ending":
                await call(guard.wait_ending)
                return {"held": guard.is_held()}
            case "release" if request["guard"] in self.jobs:
                await self.jobs[request["guard"]].result
            case "release":
                end = guard.done if taken_by == "occurrence" else guard.release
                await call(end, **options_of(request))
            case "fail":
                await call(guard.release)
            case "transfer":
                await call(guard.transfer, request["to"])
            case "set_value":
                await call(guard.set_value, request["value"])
            case "proclaim":
                await call(self.elections[request["guard"]].proclaim, request["value"])
            case "resign":
                await call(self.elections[request["guard"]].resign)
            case _:
                return {"error": "unsupported"}
        return {}


async def main() -> None:
    if os.environ.get("DRIVER_PATCH") == "fakes":
        importlib.import_module("freezegun").freeze_time().start()
    if path := os.environ.get("DRIVER_PATH"):
        importlib.import_module("driver_paths").choose(path)
    api: Any = tenure.sync if IS_SYNC else tenure
    options = {"exit_if_stuck": False} if IS_SYNC else {}  # The suite's work lingers on purpose.
    session = (api.open if os.environ.get("DRIVER_OPEN") == "1" else api.connect)(**options)
    driver = Driver(session)
    async with asyncio.TaskGroup() as requests, driver.stack as stack:
        stack.push_async_callback(call, session.close)
        while line := await asyncio.to_thread(sys.stdin.readline):
            requests.create_task(driver.respond(json.loads(line)))


if __name__ == "__main__":
    asyncio.run(main())
