"""The random steps of a run. Each makes one call, or a few calls that belong together.

Only the seed and etcd's responses decide the next step, so a seed repeats its run.
"""

import base64
import contextlib
import time
from collections.abc import Callable

from ..wire import Json
from . import intended
from .generator import KEYS, LEASES, OPERANDS, VALUES, Generator, Relation, Target
from .pair import Mismatch, Pair
from .watches import Watches

#: The steps that use these names remove their keys again, so they never wait for each other.
LOCK_NAMES = [b"lock", b"lock/", b"\xfe\0", b""]
MALFORMED = [b"{", b"[]", b'{"key": "*"}', b'{"key": 1}', b'{"key": "YQ==", "limit": "many"}']
MALFORMED += [b'{"limit": 9223372036854775808}']


class Workload:
    def __init__(self, stack: contextlib.ExitStack, pair: Pair, seed: str) -> None:
        self._pair = pair
        self._random = random = Generator(seed, lambda: pair.revision)
        self._watches = Watches(stack, pair, random)
        #: For each lease, a time before the last call that certainly renewed it.
        self._renewed: dict[int, float] = {}
        self._weights: dict[Callable[[], object], float] = {
            lambda: self._call("Put", random.put()): 22,
            lambda: self._call("Range", random.range()): 22,
            lambda: self._call("DeleteRange", random.delete()): 4,
            lambda: self._call("Txn", random.txn(writes=False)): 5,
            lambda: self._call(*random.invalid()): 3,
            lambda: self._call("LeaseLeases", {}): 1,
            lambda: pair.call("json", "Range", random.choice(MALFORMED)): 0.3,
            lambda: self._grant(random.choice(LEASES)): 4,
            lambda: self._revoke(random.lease()): 2,
            self._write_txn: 16,
            self._compare_and_swap: 4,
            self._odd_grant: 0.5,
            self._time_to_live: 3,
            self._keep_alive: 1,
            self._use_other_member: 1.5,
            self._lock: 1,
            self._elect: 0.7,
            self._watches.create: 3,
            self._watches.cancel: 0.3,
        }

    def run(self, calls: int) -> None:
        """Takes each step once, and then random steps until that many calls have been compared."""
        steps, weights = list(self._weights), list(self._weights.values())
        for step in self._random.sample(steps, len(steps)):
            step()
        while self._pair.calls < calls:
            self._random.choices(steps, weights)[0]()
        self._watches.settle()

    def _protocol(self) -> str:
        return self._random.choice(["grpc", "json"])

    def _call(self, method: str, request: Json, away: bool = False) -> Json:
        return self._pair.call(self._protocol(), method, request, away)

    def _write_txn(self) -> None:
        request = self._random.txn(writes=True)
        while intended.has_overlap(request) and self._random.chance(0.9):
            request = self._random.txn(writes=True)
        self._call("Txn", request)

    def _compare_and_swap(self) -> None:
        """A compare at the edge of its result, which random operands seldom hit."""
        random = self._random
        key, target = random.choice(KEYS), random.choice(list(Target))
        entry = self._call("Range", {"key": key}).get("kvs", [{}])[0]
        field = OPERANDS[target]
        operand: int | bytes
        if target == Target.VALUE:
            operand = base64.b64decode(entry.get(field, "")) + random.choice([b"", b"", b"\0"])
        else:
            operand = int(entry.get(field, 0))
            operand += 0 if target == Target.LEASE else random.choice([-1, 0, 0, 1])
        relation = random.choice(list(Relation))
        request = {
            "compare": [{"key": key, "target": target, "result": relation, field: operand}],
            "success": [{"request_put": random.put() | {"key": key}}],
            "failure": [{"request_range": {"key": key}}],
        }
        self._call("Txn", request)

    def _grant(self, lease: int, away: bool = False) -> None:
        # No lease expires during a run: the two sides would not do so between the same calls.
        request = {"ID": lease, "TTL": self._random.randint(20_000, 80_000)}
        if "code" not in self._call("LeaseGrant", request, away):
            self._random.live.append(lease)
            self._renewed[lease] = self._pair.sent_at

    def _revoke(self, lease: int) -> None:
        if "code" not in self._call("LeaseRevoke", {"ID": lease}):
            self._random.live.remove(lease)

    def _odd_grant(self) -> None:
        """A TTL at a limit, or an id that the server chooses."""
        ttl = self._random.choice([-1, 0, 1, 2, 3, 60, 100_000, intended.ETCD_TTL_MAX + 1])
        request = {"ID": self._random.choice([0, 77]), "TTL": ttl}
        if "code" not in self._call("LeaseGrant", request):
            # This is not compared, because on a slow machine the lease may have expired.
            for side, response in zip(self._pair.sides, self._pair.last, strict=True):
                side.call("grpc", "LeaseRevoke", {"ID": int(response["ID"])})

    def _time_to_live(self, lease: int | None = None) -> None:
        lease = lease or self._random.choice([self._random.lease()] * 9 + [0])
        request = {"ID": lease} | self._random.flags(0.7, "keys")
        granted = int(self._call("LeaseTimeToLive", request).get("grantedTTL", 0))
        if granted:
            # Both sides round down.
            least = granted - (time.monotonic() - self._renewed[lease]) - 1
            if not least <= int((actual := self._pair.last[1])["TTL"]) <= granted:
                raise Mismatch("LeaseTimeToLive is out of range", least=least, tested=actual)

    def _keep_alive(self, lease: int | None = None) -> None:
        # Responses must keep their order. Several requests are rare, because Tenure delays all but
        # the first of a stream, so that they share a log entry with others.
        more = [self._random.lease() for _ in range(3 * self._random.chance(0.1))]
        requests = [{"ID": each} for each in [lease or self._random.lease(), *more]]
        protocol = self._protocol()
        with self._pair.open(protocol, "LeaseKeepAlive", requests) as streams:
            for request in requests:
                self._pair.receive(protocol, "LeaseKeepAlive", request, streams)
                self._renewed[request["ID"]] = self._pair.sent_at
            if protocol == "json":
                self._pair.receive(protocol, "LeaseKeepAlive", {}, streams)

    def _use_other_member(self) -> None:
        """A change at another member must show in the very next call at the usual one."""
        random, lease = self._random, self._random.choice(LEASES)
        self._call("Put", random.put(), away=True)
        self._call("Range", random.range() | {"serializable": False})
        # That read may have failed before it made the member catch up.
        self._call("Range", {"key": random.choice(KEYS)})
        self._grant(lease, away=True)
        uses: list[Callable[[int], object]] = [self._time_to_live, self._keep_alive, self._revoke]
        uses.append(lambda lease: self._call("Put", {"key": random.choice(KEYS), "lease": lease}))
        random.choice(uses)(lease)

    def _lock(self) -> None:
        request: Json = {"name": self._random.choice(LOCK_NAMES), "lease": self._random.lease()}
        response = self._call("Lock", request)
        if "code" in response:
            return
        key = base64.b64decode(response["key"])
        if self._random.chance(0.3):
            self._pair.call_etcd("Put", intended.repeated_claim(key, request))
            self._call("Lock", request)
        if self._random.chance(0.3):
            self._revoke(request["lease"])
        self._call("Unlock", {"key": key})

    def _elect(self) -> None:
        random = self._random
        name = {"name": random.choice(LOCK_NAMES)}
        if random.chance(0.2):
            self._call("Leader", name)
            self._call(random.choice(["Proclaim", "Resign"]), {})
        leader = self._campaign(name, random.lease())
        if leader is None:
            return
        if random.chance(0.3):
            again = name | {"lease": leader["lease"], "value": random.choice(VALUES)}
            self._pair.call_etcd("Put", intended.repeated_claim(leader["key"], again))
            self._call("Campaign", again)
        self._call("Leader", name)
        if random.chance(0.3):
            stale = leader | {"rev": leader["rev"] + 1}
            self._call(random.choice(["Proclaim", "Resign"]), {"leader": stale})
        proclaim = {"leader": leader, "value": random.choice(VALUES)}
        if random.chance(0.3):
            self._observe(name, proclaim)
        else:
            self._call("Proclaim", proclaim)
        self._call("Resign", {"leader": leader})
        if random.chance(0.3):
            self._call("Proclaim", proclaim)

    def _campaign(self, name: Json, lease: int) -> Json | None:
        """Returns the leader's key in the form of a request."""
        request = name | {"lease": lease, "value": self._random.choice(VALUES)}
        leader = self._call("Campaign", request).get("leader")
        if leader is None:
            return None
        return name | {
            "key": base64.b64decode(leader["key"]),
            "rev": int(leader["rev"]),
            "lease": lease,
        }

    def _observe(self, name: Json, proclaim: Json) -> None:
        protocol = self._protocol()
        with self._pair.open(protocol, "Observe", [name]) as streams:
            self._pair.receive(protocol, "Observe", name, streams)
            self._call("Proclaim", proclaim)
            self._pair.receive(protocol, "Observe", name, streams)
