"""A managed cluster, a PostgreSQL server, and the services that share them."""

import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from random import Random

from rig import Postgres, until
from rig.overlap import reporting

from .cluster import NamedCluster
from .database import FLAGS
from .evidence import gaps, read_evidence
from .history import REPLICAS, History, Kind
from .judge import LIVENESS, SAFETY, violations
from .service import Service

#: Four ttls. After an outage, a grant to a waiter that has gone can take one of them.
RECOVERY_SECONDS_MAX = 60
#: Two ttls.
EVIDENCE_SECONDS_MAX = 30


class Fleet:
    def __init__(
        self, stack: contextlib.ExitStack, seed: int, languages: list[str], has_balancer: bool
    ) -> None:
        self.seed = seed
        self.postgres = Postgres(stack, flags=FLAGS)
        self.cluster = NamedCluster(stack, has_balancer)
        stack.enter_context(reporting(lambda: [self.cluster.logs()]))
        self.services = [Service(stack, it, self.cluster, self.postgres) for it in languages]
        self._accounts = itertools.count()
        for _ in range(REPLICAS):
            self.each(Service.start_replica)
        self.each(
            lambda service: until("all replicas to campaign", service.all_campaign, pause_min=1)
        )
        self._start = time.time()
        self._judged_at = self._start

    def random(self, purpose: str) -> Random:
        """Each purpose has its own sequence, so that the threads' order changes no choice."""
        return Random(f"{self.seed} {purpose}")

    def new_account(self) -> str:
        return f"customer{next(self._accounts)}"

    def each(self, action: Callable[[Service], object]) -> None:
        """Acts on all services at once, and reports every failure with its service's logs."""

        def act(service: Service) -> None:
            with reporting(
                lambda: [f"{name}:\n{log[-1_500:]}" for name, log in service.logs().items()]
            ):
                action(service)

        with ThreadPoolExecutor(len(self.services)) as threads:
            results = [threads.submit(act, service) for service in self.services]
        if errors := [error for result in results if (error := result.exception())]:
            raise BaseExceptionGroup("services have failed", errors)

    @contextlib.contextmanager
    def disrupted(self, kind: Kind) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            for service in self.services:
                stack.enter_context(service.disrupted(kind))
            yield

    @contextlib.contextmanager
    def traffic(self, choices: Random) -> Iterator[None]:
        """From time to time, two replicas of each service compete for an account."""
        is_over = threading.Event()
        calls: list[Future[None]] = []

        def send() -> None:
            pause = choices.uniform(0, 8)
            while not is_over.wait(pause):
                pause = choices.uniform(8, 20)
                account = self.new_account()
                for service in self.services:
                    replicas = [it for it in service.serving if not it.is_idle]
                    for replica in choices.sample(replicas, min(2, len(replicas))):
                        calls.append(service.charge(replica, account))

        with ThreadPoolExecutor(1) as thread:
            sender = thread.submit(send)
            try:
                yield
            finally:
                is_over.set()
        for call in [sender, *calls]:
            call.result()

    def judge(self) -> None:
        """Waits until the services have recovered from an event, and applies all rules."""
        end = time.time()
        self.each(lambda service: self._judge(service, end))
        self._judged_at = time.time()

    def gaps(self, service: Service) -> dict[str, list[str]]:
        """What the cluster fails to show about the service since the previous event."""
        history = service.history(self._start, time.time())
        member, since = self.cluster.members[0], self.cluster.changed_at
        return gaps(history, read_evidence(member, service.language, self._judged_at, since))

    def _judge(self, service: Service, end: float) -> None:
        def recovered() -> History | None:
            history = service.history(self._start, end)
            is_late = time.time() > end + RECOVERY_SECONDS_MAX
            return history if is_late or not violations(history, LIVENESS) else None

        found = violations(until("the recovery", recovered, pause_min=0.5), SAFETY + LIVENESS)
        found = found or self._lasting_gaps(service)
        lines = [f"{rule} ({len(cases)} times): {cases[0]}" for rule, cases in found.items()]
        assert not lines, "\n".join(f"{service.language} breaks {line}" for line in lines)
        until("all replicas to campaign", service.all_campaign, pause_min=1)
        for replica in service.serving:
            until(f"{replica.name} to be healthy", replica.is_healthy)

    def _lasting_gaps(self, service: Service) -> dict[str, list[str]]:
        """A report or a release follows the statement that the judge has seen."""
        with contextlib.suppress(TimeoutError):
            until("the evidence", lambda: not self.gaps(service), EVIDENCE_SECONDS_MAX, pause_min=1)
            return {}
        return self.gaps(service)
