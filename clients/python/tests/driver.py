"""The driver for the conformance suite: see tests/conformance/driver.md in the repository's root.

It uses the asyncio API or, with `--sync`, `tenure.sync` with one thread for each request.
"""

import asyncio
import concurrent.futures
import contextlib
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from forked import forked

import tenure

Fields = dict[str, Any]

IS_SYNC = "--sync" in sys.argv
METHODS = {"claim": "claim", "acquire": "hold", "slot": "hold", "once": "once", "all": "hold_all"}
JOBS = ("once", "occurrence")
DURATIONS = {
    "ttl_ms": "ttl",
    "timeout_ms": "timeout",
    "period_ms": "per",
    "cooldown_ms": "cooldown",
    "remember_ms": "remember",
}

_output = threading.Lock()


class WorkError(Exception):
    """The failure of the work that `fail` asks for."""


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
    plain = ("holder", "slots", "value", "now", "why", "at_most_once")
    return options | {name: request[name] for name in plain if name in request}


def described(who: tenure.Leader | tenure.Held | None) -> Fields | None:
    if who is None:
        return None
    value = {} if who.value is None else {"value": who.value}
    return {"holder": who.holder, "token": str(who.token), **value}


def work_of(request: Fields) -> Callable[[Any], Any]:
    """The work of a `lead`."""
    linger = request.get("linger_ms", 0) / 1_000

    def report(event: str, guard: Any) -> None:
        write({"event": request["id"], event: str(guard.token)})
        if request.get("fail"):
            raise WorkError

    async def work(guard: tenure.Guard) -> None:
        report("started", guard)
        try:
            await asyncio.Future()
        finally:
            report("cancelled", guard)
            await asyncio.sleep(linger)
            report("stopped", guard)

    def blocking_work(guard: tenure.sync.Guard) -> None:
        try:
            report("started", guard)
            while True:
                time.sleep(0.01)
        except tenure.sync.Cancelled:
            report("cancelled", guard)
            time.sleep(linger)
            report("stopped", guard)
            raise

    return blocking_work if IS_SYNC else work


class Driver:
    def __init__(self, session: tenure.Session | tenure.sync.Session) -> None:
        self.session = session
        #: The operation and the guard of each successful request, by its id.
        self.guards: dict[int, tuple[str, Any]] = {}
        #: The election of each `campaign` and `lead`, by its id.
        self.elections: dict[int, Any] = {}

    async def respond(self, request: Fields) -> None:
        handler = (
            self.take if request["op"] in METHODS else self.use if "guard" in request else self.ask
        )
        try:
            response = await handler(request)
        except tenure.Refused as no:
            response = {"error": "refused", "code": no.code, "message": str(no)}
            if isinstance(no, tenure.Done) and no.occurrence is not None:
                response |= {"done": True, "done_by": no.end and no.end.holder}
        except tenure.LeaseLost as error:
            response = {"error": "refused", "code": "lost", "message": str(error)}
        except ValueError as error:
            response = {"error": "refused", "code": "bad_request", "message": str(error)}
            if request["op"].startswith("occurrence"):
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
        guard = await call(getattr(self.session, METHODS[op]), names, **options_of(request))
        self.guards[request["id"]] = (op, guard)
        if op == "all":
            return {"tokens": {name: str(guard[name].token) for name in names}}
        return {"token": str(guard.token)} | ({"slot": guard.slot} if op == "slot" else {})

    async def ask(self, request: Fields) -> Fields:
        session, name = self.session, request.get("name")
        match request["op"]:
            case "occurrence":
                method = session.once_for if "key" in request else session.once_each
                which = request.get("key", request.get("each"))
                guard = await call(method, name, which, **options_of(request))
                self.guards[request["id"]] = ("occurrence", guard)
                return {"token": str(guard.token), "key": guard.occurrence}
            case "occurrence_key":
                return {"key": tenure.occurrence_key(request["each"], request["unix_ms"] / 1_000)}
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
            case "stop":
                self.elections[request["call"]].stop()
            case "health":
                health = self.elections[request["call"]].health()
                return {"healthy": health.healthy, "leading": health.leading}
            case _:
                return {"error": "unsupported"}
        return {}

    async def elect(self, request: Fields) -> Fields:
        election: Any = self.session.election(request["name"], **options_of(request))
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
        await call(election.lead, work_of(request))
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
            case "release":
                await call(guard.done if taken_by in JOBS else guard.release, **options_of(request))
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
    api: Any = tenure.sync if IS_SYNC else tenure
    session = api.open() if os.environ.get("DRIVER_OPEN") == "1" else api.connect()
    driver = Driver(session)
    async with asyncio.TaskGroup() as requests, contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(call, session.close)
        while line := await asyncio.to_thread(sys.stdin.readline):
            requests.create_task(driver.respond(json.loads(line)))


if __name__ == "__main__":
    asyncio.run(main())
