"""What gunicorn, uvicorn, uWSGI, Celery and Django need from a service. This imports none first."""

import functools
import inspect
import logging
import sys
import traceback
from collections.abc import Callable
from typing import Any, Protocol, Self

_SERVERS = ("gunicorn", "uvicorn", "uwsgi")

_log = logging.getLogger("tenure")


class Worker(Protocol):
    """The argument of gunicorn's hook `post_worker_init`."""

    alive: bool
    max_requests: int
    cfg: Any


class RequestLimit(int):
    """gunicorn's `--max-requests`, which a worker does not reach while it runs a job. It is a live
    number, because uvicorn's worker keeps its own reference."""

    def __init__(self, _limit: int) -> None:
        #: The guards of the running jobs.
        self.jobs: set[object] = set()

    def __le__(self, requests: int) -> bool:
        return not self.jobs and super().__le__(requests)

    def __add__(self, _jitter: int) -> Self:
        return self  # gunicorn has added its own.


def limit_requests(worker: Worker) -> RequestLimit:
    """Replaces the worker's limit."""
    if isinstance(worker.max_requests, RequestLimit):  # Another service has started.
        return worker.max_requests
    limit = worker.max_requests = RequestLimit(worker.max_requests)
    if hasattr(uvicorn := getattr(worker, "config", None), "limit_max_requests"):
        uvicorn.limit_max_requests = limit  # type: ignore[union-attr]
    return limit


def call_at_exit(worker: Worker | None, stop: Callable[[], None]) -> None:
    """Uses the server's hook, if it has one. In `atexit`, a job could no longer use a thread pool."""

    def stop_and_call(hook: Callable[..., object], *args: object) -> None:
        stop()
        hook(*args)

    if worker is not None:
        hook = worker.cfg.worker_exit
        worker.cfg.set("worker_exit", lambda server, ended: stop_and_call(hook, server, ended))
    elif uwsgi := _uwsgi():
        uwsgi.atexit = functools.partial(stop_and_call, getattr(uwsgi, "atexit", lambda: None))
    elif celery := sys.modules.get("celery.signals"):
        celery.worker_shutdown.connect(lambda **_: stop(), weak=False)


def check_host() -> None:
    """Raises in a process that forks workers. They would share the work's connections, and
    gunicorn's master reaps all children, so a job's failed subprocess could seem to succeed."""
    modules = _calling_modules()
    is_in_worker = any(name.startswith("gunicorn.workers.") for name in modules)
    if not is_in_worker and any(name.startswith("gunicorn.") for name in modules):
        raise RuntimeError(
            "the service was not started, because no worker of gunicorn runs this code yet: "
            "call service.start(worker) in the hook post_worker_init of gunicorn.conf.py"
        )
    uwsgi = _uwsgi()
    if uwsgi is not None and not uwsgi.worker_id() and not uwsgi.mule_id():
        raise RuntimeError(
            "the service was not started, because uWSGI forks its workers from this process: "
            "add --lazy-apps"
        )
    billiard = sys.modules.get("billiard.process")
    if billiard and any("ForkPoolWorker" in child.name for child in billiard.active_children()):
        _log.error(
            "the service was not started, because Celery forks its workers from this process: "
            "call service.run() in a process of its own"
        )
        raise SystemExit(1)  # After an Exception, Celery would continue without the jobs.


def is_importing() -> bool:
    """Whether a server is loading the program, which therefore has nothing on its event loop."""
    return "importlib" in _calling_modules()


def is_web_server() -> bool:
    """Whether a web server probably runs this process."""
    return any(name in sys.modules for name in _SERVERS)


def django_database() -> Any:
    """The module `django.db`, or None if the program does not use it."""
    conf = sys.modules.get("django.conf")
    return sys.modules.get("django.db") if conf and conf.settings.configured else None


def _calling_modules() -> list[str]:
    frames = traceback.walk_stack(inspect.currentframe())
    return [str(frame.f_globals.get("__name__")) for frame, _ in frames]


# uWSGI creates this module before it loads the program.
def _uwsgi() -> Any:
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "worker_id") else None
