"""A call of `tenure.sync` keeps its deadline while the session's thread is stuck."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator

import pytest
from rig.overlap import overlap
from server import Server

import tenure
from tenure.sync import Session


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with contextlib.ExitStack() as stack:
        yield Server(stack)


@contextlib.contextmanager
def stuck(session: Session) -> Iterator[None]:
    resume = threading.Event()
    session._runner._start()
    session._runner.soon(lambda: resume.wait(30))
    try:
        yield
    finally:
        resume.set()


@overlap()
@pytest.mark.parametrize(
    ("call", "kind", "seconds"),
    [
        (lambda one: one.hold("hold", ttl=300, timeout=0.5), tenure.Unknown, 2.5),
        (lambda one: one.claim("claim", ttl=300, within=2), tenure.Unknown, 2),
        (lambda one: one.once_for("job", "1", timeout=0), tenure.Unknown, 2),
        (lambda one: one.election("leader").campaign(timeout=0), tenure.Unknown, 2),
        (lambda one: one.wait("wait", timeout=0), tenure.Unavailable, 2),
        (lambda one: one.get("get"), tenure.Unavailable, 5),
    ],
    ids=["hold", "claim", "once_for", "campaign", "wait", "get"],
)
def test_call_ends_at_its_deadline(
    server: Server, call: Callable[[Session], object], kind: type[Exception], seconds: float
) -> None:
    with tenure.sync.connect(server.address) as session:
        began = time.monotonic()
        with stuck(session), pytest.raises(kind, match="thread is stuck"):
            call(session)
        assert seconds <= time.monotonic() - began < seconds + 3
        assert session.count(namespace="default") == 0


@overlap()
def test_call_before_the_first_connection_does_nothing(server: Server) -> None:
    with contextlib.closing(tenure.sync.open(server.address, namespace="first")) as session:
        with stuck(session), pytest.raises(tenure.Unavailable, match="Nothing was done"):
            session.hold("a", timeout=0)
        assert (session.get("a").held, session.history("a")) == (None, [])


@overlap()
def test_block_ends_and_its_release_follows(server: Server) -> None:
    with tenure.sync.connect(server.address, namespace="block") as session:
        guard = session.hold("a", ttl=300)
        with stuck(session):
            with guard:
                assert guard.lost(timeout=0.1) is None
            assert guard.is_held()
        session.wait("a", timeout=30)
