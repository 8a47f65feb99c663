"""The programs under test, and how to start them.

Except for etcdctl, each is a small application around an unchanged library. It runs as
`PROGRAM RECIPE NAME VALUE`, reads etcdctl's variables and LEASE_TTL, and exits at any error,
except that the Rust contender repeats a call whose connection was refused.

lock, elect   reads a line, acquires NAME, and prints `holds` with its key's create revision. Reads
              another line, releases, and prints `released`. A leader proclaims VALUE.
observe       prints the value of each leader of NAME
stm, group    see go/stm.go and python/with_tooz.py
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from rig import ROOT, Member
from rig.builds import JVM_OPTIONS

HERE = Path(__file__).resolve().parent
BUILT = ROOT / "target/etcd-programs"
#: `etcdctl elect` has no flag for its TTL.
ETCDCTL_ELECT_TTL = 60


@dataclass(frozen=True)
class Access:
    """How a cluster admits programs. All fields are empty without TLS."""

    ca: Mapping[str, str] = field(default_factory=dict)
    password: Mapping[str, str] = field(default_factory=dict)
    certificate: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Program:
    label: str
    #: The command before the recipe. Empty for etcdctl.
    command: Sequence[str | Path]
    recipe: str
    #: Goes before the name, so that the program uses the keys of another library.
    prefix: str = ""
    #: Whether the library takes several endpoints.
    fails_over: bool = False
    #: Whether a waiter must stay in its queue when its own member dies.
    resumes: bool = False
    #: Whether the library can only authenticate with a client certificate.
    needs_certificate: bool = False
    #: Whether the library cannot log in over TLS while an endpoint refuses connections, even at etcd.
    needs_live_endpoints: bool = False
    #: Whether the library cannot use TLS with an IP address, even at etcd.
    needs_host_names: bool = False
    variables: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_etcdctl(self) -> bool:
        return not self.command

    @property
    def queues(self) -> bool:
        """Whether a waiter has a key of its own, and makes no call until its turn."""
        return self in QUEUE_LOCKS + ELECTORS

    def ttl(self, requested: int) -> int:
        return ETCDCTL_ELECT_TTL if self.is_etcdctl and self.recipe == "elect" else requested

    def arguments(self, name: str, value: str, ttl: int) -> list[str]:
        name = self.prefix + name
        if not self.is_etcdctl:
            return [*map(str, self.command), self.recipe, name, value]
        by_recipe = {
            "lock": ["lock", f"--ttl={ttl}", name],
            "elect": ["elect", name, value],
            "observe": ["elect", "--listen", name],
        }
        return [*ETCDCTL, "--write-out=json", *by_recipe[self.recipe]]

    def environment(self, access: Access, members: Sequence[Member], ttl: int) -> dict[str, str]:
        if self.needs_live_endpoints and access.password:
            members = [member for member in members if member.is_running]
        endpoints = ",".join(member.etcd_url for member in members)
        if self.needs_host_names and access.ca:
            endpoints = endpoints.replace("127.0.0.1", "localhost")
        return {
            # The package requests would prefer these to the CA that etcd3gw gives it.
            **{name: value for name, value in os.environ.items() if "_CA_BUNDLE" not in name},
            "ETCDCTL_ENDPOINTS": endpoints,
            "LEASE_TTL": str(ttl),
            **access.ca,
            **(access.certificate if self.needs_certificate else access.password),
            **self.variables,
        }


#: etcdctl contains Go's client 3.5, and the Go program has 3.7.
#: The default of 2 s for a connection is too short on a loaded machine.
ETCDCTL = ("etcdctl", "--dial-timeout=30s")
GO, RUST = [BUILT / "go/program"], [BUILT / "rust/debug/with-etcd-client"]
NODE = ["node", str(HERE / "node/main.js")]
JVM = ["java", *JVM_OPTIONS, f"@{BUILT}/java-arguments"]
#: Node's library puts this before the name of an election.
ELECTIONS = "election/"


def python(environment: str, file: str) -> list[Path]:
    return [BUILT / environment / "bin/python", HERE / "python" / file]


def electors(recipe: str) -> list[Program]:
    """A program for each library that has elections. They all use the same keys."""
    return [
        Program(f"etcdctl-{recipe}", (), recipe, ELECTIONS, fails_over=True, resumes=True),
        Program(f"go-{recipe}", GO, recipe, ELECTIONS, fails_over=True, resumes=True),
        Program(
            f"rust-{recipe}", RUST, recipe, ELECTIONS, fails_over=True, needs_live_endpoints=True
        ),
        Program(f"node-{recipe}", NODE, recipe, fails_over=True, needs_host_names=True),
    ]


def tooz(recipe: str) -> list[Program]:
    gateway, grpc = python("gateway", "with_tooz.py"), python("grpc", "with_tooz.py")
    choice = {"TOOZ_GRPC": "1"}
    return [
        Program(f"tooz-{recipe}", gateway, recipe, needs_certificate=True),
        Program(f"tooz-grpc-{recipe}", grpc, recipe, needs_certificate=True, variables=choice),
    ]


ETCDCTL_LOCK = Program("etcdctl-lock", (), "lock", fails_over=True, resumes=True)
#: Locks with a key for each waiter, below NAME/.
QUEUE_LOCKS = [
    ETCDCTL_LOCK,
    Program("go-lock", GO, "lock", fails_over=True, resumes=True),
    Program("rust-lock", RUST, "lock", fails_over=True, needs_live_endpoints=True),
    Program("jetcd-lock", [*JVM, "tenure.jetcd.Main"], "lock", fails_over=True),
]
#: Locks with the one key /locks/NAME.
KEY_LOCKS = [
    Program("etcd3-lock", python("grpc", "with_etcd3.py"), "lock"),
    Program("etcd3gw-lock", python("gateway", "with_etcd3gw.py"), "lock"),
    Program("node-lock", NODE, "lock", "/locks/", fails_over=True, needs_host_names=True),
]
ELECTORS, OBSERVERS = electors("elect"), electors("observe")
STM = Program("go-stm", GO, "stm")

#: The programs that contend for one lock: three of one kind, or one each of several kinds.
LINEUPS = {each.label: [each] * 3 for each in QUEUE_LOCKS + KEY_LOCKS + tooz("lock") + ELECTORS}
LINEUPS |= {"mixed-queue-lock": QUEUE_LOCKS, "mixed-key-lock": KEY_LOCKS, "mixed-elect": ELECTORS}
