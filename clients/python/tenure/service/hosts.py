"""What gunicorn, uWSGI and Django need from a service. This imports none of them first."""

import contextlib
import inspect
import sys
import traceback
from collections.abc import Iterator
from typing import Any, Protocol

from ..runtime import native

_SERVERS = ("gunicorn", "uvicorn", "uwsgi")


class Worker(Protocol):
    """The argument of gunicorn's hook `post_worker_init`."""

    alive: bool
    max_requests: int


class Recycling:
    """Keeps gunicorn from replacing a worker for `--max-requests` while it runs a job."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self._limit = worker.max_requests
        self._jobs = 0
        self._lock = native.RLock()

    @contextlib.contextmanager
    def postponed(self) -> Iterator[None]:
        """Surrounds a job."""
        self._count(1)
        try:
            yield
        finally:
            self._count(-1)

    def _count(self, change: int) -> None:
        with self._lock:
            self._jobs += change
            self._worker.max_requests = sys.maxsize if self._jobs else self._limit


def check_host() -> None:
    """Raises RuntimeError in a server's process that must not run leaders and jobs."""
    # gunicorn's master reaps all children, so a job's failed subprocess could seem to succeed.
    frames = traceback.walk_stack(inspect.currentframe())
    modules = [str(frame.f_globals.get("__name__")) for frame, _ in frames]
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


def is_web_server() -> bool:
    """Whether a web server probably runs this process."""
    return any(name in sys.modules for name in _SERVERS)


def django_database() -> Any:
    """The module `django.db`, or None if the program does not use it."""
    conf = sys.modules.get("django.conf")
    return sys.modules.get("django.db") if conf and conf.settings.configured else None


# uWSGI creates this module before it loads the program.
def _uwsgi() -> Any:
    module = sys.modules.get("uwsgi")
    return module if hasattr(module, "worker_id") else None
