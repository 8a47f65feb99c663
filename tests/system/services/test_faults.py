"""Runs three replicas of each example `service` through faults, with one leader at a time.

The cases do not overlap, because they would delay each other's handovers. `-s` shows the times.
"""

import contextlib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from rig.overlap import reporting

from .cluster import NAMESPACE, Cluster
from .credentials import Token
from .faults import FAULTS, Service, sigterm
from .judge import Overlap, SlowHandover, StaleToken
from .programs import EXAMPLES, LANGUAGES, PROGRAMS
from .replicas import Replicas

pytestmark = pytest.mark.slow

LINES_MAX = 25
NOT_COUNTED = re.compile(
    r"""
      ^\s* (//|\#[ ]) .*                       # a comment
    | ^\s* \"{3} (?s:.*?) \"{3}                # a docstring
    | ^import [ ] \( [^)]* \)                  # Go's imports
    | ^(use|import) [ ] [^;\n]* \{ [^;]* ;     # an import with braces, which can span lines
    | ^(use|import|from) [ ] .*                # any other import
    """,
    re.MULTILINE | re.VERBOSE,
)
BUGS = {"overlap": Overlap, "token": StaleToken, "slow": SlowHandover}


@contextlib.contextmanager
def serving(command: list[str]) -> Iterator[Service]:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack)
        replicas = Replicas(stack, command, cluster.access() | Token(cluster, NAMESPACE).variables)
        with reporting(lambda: [replicas.output(), cluster.logs()]):
            yield Service(cluster, replicas)
            replicas.terms()


@pytest.mark.parametrize("language", PROGRAMS)
def test_service_is_short(language: str) -> None:
    code = NOT_COUNTED.sub("", (EXAMPLES / PROGRAMS[language][0]).read_text())
    assert sum(bool(line.strip()) for line in code.splitlines()) <= LINES_MAX


@pytest.mark.parametrize("language", LANGUAGES)
def test_service_survives_faults(language: str) -> None:
    with serving(PROGRAMS[language][1]) as service:
        for fault in FAULTS:
            print(f"{fault.__name__}: {fault(service)}")


@pytest.mark.parametrize("bug", BUGS)
def test_planted_bug_is_caught(bug: str) -> None:
    command = [sys.executable, str(Path(__file__).with_name("faulty.py")), bug]
    with pytest.raises(BUGS[bug]), serving(command) as service:
        sigterm(service)
