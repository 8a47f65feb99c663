"""`tenure.Service` under real servers. The programs are in the folder `servers`."""

import contextlib
import signal
import time
from collections.abc import Iterator

import pytest
from rig import until

from .machines import Machine
from .site import Site

pytestmark = pytest.mark.workers(3)

GUNICORN = "gunicorn --bind={address} --no-control-socket"
HOOK = f"{GUNICORN} --config=python:gunicorn_hook"
CELERY = (
    "celery --app=on_celery worker --concurrency=1 --queues=q{port} --loglevel=INFO "
    "--hostname=w{port} --without-mingle --without-gossip"
)
WORKERS = {"sync": "", "gthread": "--threads=4", "gevent": "--worker-class=gevent"}
SERVERS = {
    f"{app}-{kind}{preload[1:]}": f"{HOOK} {option} {preload} on_{app}:app"
    for app in ("flask", "django")
    for kind, option in WORKERS.items()
    for preload in ("", "--preload")
} | {
    "fastapi": "uvicorn on_fastapi:app --port={port} --no-access-log",
    "celery": f"{CELERY} --pool=threads",
}
IN_CI = ("flask-gevent-preload", "django-gthread", "fastapi", "celery")
UWSGI = "pyuwsgi --http-socket={address} --module=on_flask:app --need-app --master"
#: With --die-on-term, a worker that is in a request exits without Python's exit hooks.
GRACEFUL = "--hook-master-start='unix_signal:15 gracefully_kill_them_all'"


@pytest.fixture
def site(stack: contextlib.ExitStack) -> Iterator[Site]:
    site = Site(stack)
    yield site
    print(*site.logs(), sep="\n---\n")


def stop(machine: Machine) -> None:
    machine.process.terminate()
    # uvicorn raises the signal again after its shutdown.
    assert machine.exit_code() in (0, -signal.SIGTERM)


@pytest.mark.parametrize(
    "server", [pytest.param(it, marks=[] if it in IN_CI else pytest.mark.slow) for it in SERVERS]
)
def test_start_without_the_cluster_and_sigterm_during_work(site: Site, server: str) -> None:
    first = site.start(SERVERS[server])
    assert site.charge(first, timeout=0) == 503
    site.member.start()
    site.await_events("leader", 1)
    site.begin_job()
    charges = [site.callers.submit(site.charge, first, timeout=60)]
    site.await_events("lock", 1)
    second = site.start(SERVERS[server])
    site.await_waiter("leader")
    assert site.charge(second, timeout=0) == 409
    charges.append(site.callers.submit(site.charge, second, timeout=60))
    site.await_waiter("account/alice")

    first.process.terminate()
    time.sleep(1.5)  # A gevent worker looks at the signal once a second.
    assert len(site.events("lock")) == 1
    site.open_gate("lock")
    assert [charge.result() for charge in charges] == [200, 200]
    site.await_events("leader", 3)
    assert (first.process.poll(), len(site.events("job"))) == (None, 1)
    site.open_gate("job")
    assert first.exit_code() in (0, -signal.SIGTERM)
    stop(second)
    assert [len(site.events(kind)) for kind in ("lock", "leader")] == [4, 4]
    site.expect_clean_end()


@pytest.mark.parametrize(
    "worker", [pytest.param(it, marks=[] if it == "sync" else pytest.mark.slow) for it in WORKERS]
)
def test_recycled_worker_repeats_no_job(site: Site, worker: str) -> None:
    site.variables["FINISH_WITHIN"] = "0"
    site.open_gate("leader")
    site.member.start()
    machine = site.start(f"{HOOK} {WORKERS[worker]} --max-requests=5 on_flask:app")
    site.begin_job()
    [(_, _, process)] = site.events("job")
    for _ in range(10):
        assert site.health(machine)[1].endswith(f" in {process}")
    site.open_gate("job")
    until("the success", lambda: site.attempts() == ["succeeded"])
    until("a new worker", lambda: not site.health(machine)[1].endswith(f" in {process}"))
    until("a new leader", lambda: site.events("leader")[-1][2] != process)
    stop(machine)
    site.expect_clean_end()


@pytest.mark.slow
def test_recycled_worker_of_uvicorn_repeats_no_job(site: Site) -> None:
    site.variables["FINISH_WITHIN"] = "0"
    site.open_gate("leader")
    site.member.start()
    worker = "--worker-class=uvicorn.workers.UvicornWorker --max-requests=5"
    machine = site.start(f"{HOOK} {worker} on_django:asgi")
    site.begin_job()
    [(_, _, process)] = site.events("job")
    calls = len(site.events("leader"))
    # The worker looks at its limit ten times a second, and the leader has a call in each second.
    until("requests", lambda: site.health(machine) and len(site.events("leader")) > calls + 6)
    assert (len(site.events("job")), site.events("leader")[-1][2]) == (1, process)
    site.open_gate("job")
    until("a new leader", lambda: site.events("leader")[-1][2] != process)
    stop(machine)
    site.expect_clean_end()


def test_django_starts_at_import_in_the_workers_of_uvicorn(site: Site) -> None:
    site.open_gate("leader")
    site.member.start()
    machine = site.start("uvicorn on_django_asgi:app --port={port} --workers=2 --no-access-log")
    site.await_waiter("leader")
    site.begin_job()
    machine.process.terminate()
    until("the stop", lambda: not site.member.ask("/v1/leases/default/billing/leader").get("held"))
    site.open_gate("job")
    assert machine.exit_code() == 0
    site.expect_clean_end()


def test_start_in_the_parent_of_celerys_workers_ends_it(site: Site) -> None:
    site.start_broker()
    machine = site.launch(f"{CELERY} --pool=prefork")
    assert machine.exit_code() == 1
    assert "a process of its own" in machine.log()


def test_commands_and_shells_do_not_campaign(site: Site) -> None:
    site.open_gate("lock")
    site.member.start()
    # The lock shows that the shell can reach the cluster, and the pause gives a leader time.
    typed = b"import shop, time; shop.charge('alice', 60); time.sleep(1)\n"
    commands = ["python -m on_django migrate", "python -m on_django shell"]
    machines = [site.launch(it, typed) for it in (*commands, "flask --app=on_flask shell")]
    assert [machine.exit_code() for machine in machines] == [0, 0, 0]
    assert "Applying contenttypes" in site.output()
    ends = site.member.ask("/v1/history")["ends"]
    assert [entry["name"] for entry in ends] == ["billing/account/alice"] * 2
    assert not site.member.ask("/v1/jobs/records")["jobs"]


def test_start_in_gunicorns_master_names_the_hook(site: Site) -> None:
    site.variables["STARTS_AT_IMPORT"] = "1"
    machine = site.launch(f"{GUNICORN} --preload on_flask:app")
    assert machine.exit_code() == 1
    assert "post_worker_init" in machine.log()


def test_missing_hook_is_reported(site: Site) -> None:
    machine = site.start(f"{GUNICORN} on_flask:app")
    assert site.health(machine)[1].startswith("not started")
    assert "does not run billing/leader, billing/job" in machine.log()


@pytest.mark.slow
def test_uwsgi_is_told_what_to_change(site: Site) -> None:
    site.variables["STARTS_AT_IMPORT"] = "1"
    machine = site.launch(UWSGI)
    until("the message", lambda: "add --lazy-apps" in machine.log())


@pytest.mark.slow
@pytest.mark.parametrize("threads", [1, 2])
def test_uwsgi_finishes_a_request_and_a_job_at_sigterm(site: Site, threads: int) -> None:
    site.variables["STARTS_AT_IMPORT"] = "1"
    machine = site.start(f"{UWSGI} --threads={threads} --lazy-apps {GRACEFUL}")
    site.member.start()
    site.await_events("leader", 1)
    site.begin_job()
    charge = site.callers.submit(site.charge, machine, timeout=60)
    site.await_events("lock", 1)
    machine.process.terminate()
    until("the signal", lambda: "Gracefully killing" in machine.log())
    site.open_gate("lock")
    assert charge.result() == 200
    site.await_events("leader", 2)
    site.open_gate("job")
    assert machine.exit_code() == 0
    site.expect_clean_end()
