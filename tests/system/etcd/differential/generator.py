"""Random requests for keys. Revisions count from 1, the empty store at the start of a run."""

import enum
import random
from collections.abc import Callable
from typing import Any

from ..wire import Json

SortOrder = enum.IntEnum("SortOrder", "NONE ASCEND DESCEND", start=0)
SortTarget = enum.IntEnum("SortTarget", "KEY VERSION CREATE MOD VALUE", start=0)
Relation = enum.IntEnum("Relation", "EQUAL GREATER LESS NOT_EQUAL", start=0)
Target = enum.IntEnum("Target", "VERSION CREATE MOD VALUE LEASE", start=0)
Filter = enum.IntEnum("Filter", "NOPUT NODELETE", start=0)

#: etcd's sort keeps the order of equal elements only up to 12 of them, so there are no more keys.
#: Two of them are the same text in different Unicode forms.
KEYS = [b"\0", b"a", b"a\0", b"a/", b"a/1", b"a/2", b"a0", b"a\xcc\x88", b"b", b"\xc3\xa4"]
KEYS += [b"\xff", b"\xff\xff"]
BOUNDS = [*KEYS, b"\0\0", b"a/3", b"c"]
VALUES = [b"", b"\0", b"1", b"10", b"2", b"\xfb\xff\xfe", b'{"v": "\\"}\n', b"x" * 300]
LEASES = [1, 2, 3, 0xABCDEF, 2**53 + 1, 2**63 - 1, -2, -(2**63)]
OPERANDS = {
    Target.VERSION: "version",
    Target.CREATE: "create_revision",
    Target.MOD: "mod_revision",
    Target.VALUE: "value",
    Target.LEASE: "lease",
}
REVISION_FILTERS = [f"{end}_{of}_revision" for end in ("min", "max") for of in ("mod", "create")]


class Generator(random.Random):
    def __init__(self, seed: str, current_revision: Callable[[], int]) -> None:
        super().__init__(seed)
        self._current_revision = current_revision
        #: The ids of the leases that exist. Requests prefer them.
        self.live: list[int] = []

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def flags(self, probability: float, *names: str) -> Json:
        """Some of the flags. A few of those are explicitly false."""
        return {name: self.chance(0.9) for name in names if self.chance(probability)}

    def lease(self) -> int:
        return self.choice(self.live if self.live and self.chance(0.85) else LEASES)

    def revision(self) -> int:
        """Mostly a recent revision, and sometimes an old or a future one."""
        current = self._current_revision()
        reach = self.choice([1, 5, 30, 30, current])
        return max(1, current - self.randint(-1, reach))

    def keys(self, one_key: float = 0.35) -> Json:
        if self.chance(one_key):
            return {"key": self.choice(KEYS)}
        if self.chance(0.3):
            return {"key": self.choice([b"\0", self.choice(BOUNDS)]), "range_end": b"\0"}
        bounds = sorted(self.choices(BOUNDS, k=2), reverse=self.chance(0.1))
        return {"key": bounds[0], "range_end": bounds[1]}

    def range(self, past: float = 0.25) -> Json:
        request = self.keys() | self.flags(0.15, "serializable", "keys_only", "count_only")
        options: list[tuple[str, float, Callable[[], Any]]] = [
            ("limit", 0.4, lambda: self.choice([-1, 0, 1, 1, 2, 3, 5, 2**62])),
            ("revision", 0.03, lambda: self.choice([0, -1])),
            ("revision", past, self.revision),
            ("sort_order", 0.5, lambda: self.choice(list(SortOrder))),
            ("sort_target", 0.5, lambda: self.choice(list(SortTarget))),
            *((name, 0.1, self.revision) for name in REVISION_FILTERS),
            (self.choice(REVISION_FILTERS), 0.01, lambda: -1),
        ]
        return request | {name: draw() for name, often, draw in options if self.chance(often)}

    def put(self) -> Json:
        request: Json = {"key": self.choice(KEYS)} | self.flags(0.4, "prev_kv")
        request |= {"ignore_value": True} if self.chance(0.07) else {"value": self.choice(VALUES)}
        if self.chance(0.07):
            request["ignore_lease"] = True
        elif self.chance(0.4):
            request["lease"] = self.lease()
        return request

    def delete(self) -> Json:
        return self.keys(one_key=0.8) | self.flags(0.5, "prev_kv")

    def compare(self) -> Json:
        target = self.choice(list(Target))
        request = self.keys(one_key=0.75) | {"target": target}
        if self.chance(0.9):
            request["result"] = self.choice(list(Relation))
        if self.chance(0.05):
            return request
        # An operand in another target's field counts as zero.
        field = self.choice(list(Target)) if self.chance(0.05) else target
        operands = {
            Target.VERSION: self.randint(-1, 4),
            Target.VALUE: self.choice(VALUES),
            Target.LEASE: self.choice([0, self.lease()]),
        }
        return request | {OPERANDS[field]: operands.get(field, self.choice([0, self.revision()]))}

    def txn(self, writes: bool, depth: int = 1) -> Json:
        def operations() -> list[Json]:
            return [self._operation(writes, depth) for _ in range(self.choice([0, 1, 1, 2, 3]))]

        compares = [self.compare() for _ in range(self.choice([0, 1, 1, 1, 2, 3]))]
        request = {"compare": compares, "success": operations(), "failure": operations()}
        return {name: items for name, items in request.items() if items or self.chance(0.5)}

    def invalid(self) -> tuple[str, Json]:
        """A method, and a request with one fault."""
        key = self.choice(KEYS)
        put, read = {"request_put": {"key": key}}, {"request_range": {"key": key}}
        faults: list[tuple[str, str, Json]] = [
            ("Range", "request_range", self.range(past=0) | {"key": b""}),
            ("Put", "request_put", self.put() | {"key": b""}),
            ("Put", "request_put", {"key": key, "value": b"1", "ignore_value": True}),
            ("Put", "request_put", {"key": key, "lease": self.lease(), "ignore_lease": True}),
            ("DeleteRange", "request_delete_range", self.delete() | {"key": b""}),
            ("Txn", "request_txn", {"compare": [self.compare() | {"key": b""}]}),
            ("Txn", "request_txn", {"success": [{}]}),
            ("Txn", "request_txn", {"failure": [put, read, put]}),
            ("Txn", "request_txn", {"success": [{"request_delete_range": {"key": key}}, put]}),
            ("Txn", "request_txn", {self.choice(["success", "failure"]): [read] * 129}),
            ("Txn", "request_txn", {"compare": [{"key": key}] * 129}),
        ]
        method, field, request = self.choice(faults)
        # The fault counts in a branch that is not executed, too.
        for _ in range(self.choice([0, 0, 1, 2])):
            branch = self.choice(["success", "failure"])
            method, field, request = "Txn", "request_txn", {branch: [{field: request}]}
        return method, request

    def _operation(self, writes: bool, depth: int) -> Json:
        if depth < 4 and self.chance(0.15):
            return {"request_txn": self.txn(writes, depth + 1)}
        if not writes or self.chance(0.35):
            return {"request_range": self.range(past=0.01 if writes else 0.2)}
        if self.chance(0.75):
            return {"request_put": self.put()}
        return {"request_delete_range": self.delete()}
