"""Checks that a response contains everything that the recorded response contains.

New fields are allowed. Times, versions and messages can change, so only their types are compared.
"""

from collections.abc import Collection
from typing import Any

VARYING = {
    "TTL",
    "ago_ms",
    "applied",
    "cluster",
    "cluster_id",
    "cluster_version",
    "cluster_version_max",
    "controller-tag",
    "extend_after_ms",
    "heard_ago_ms",
    "held_for_ms",
    "hold_ms",
    "message",
    "now_ms",
    "port",
    "reconnect_after_ms",
    "remained_ms",
    "remaining_ms",
    "retry_after_ms",
    "server",
    "waited_ms",
}


def missing(
    recorded: Any, answer: Any, varying: Collection[str] = (), place: str = "answer"
) -> list[str]:
    """Describes each part of `recorded` that is missing or different in `answer`.
    `varying` adds to `VARYING`."""
    if isinstance(recorded, dict) and isinstance(answer, dict):
        found = []
        for name, value in recorded.items():
            if name not in answer:
                found.append(f"{place}.{name} is missing")
            elif name in VARYING or name in varying:
                if type(value) is not type(answer[name]):
                    found.append(f"{place}.{name} was {value!r}, and is {answer[name]!r}")
            else:
                found += missing(value, answer[name], varying, f"{place}.{name}")
        return found
    if isinstance(recorded, list) and isinstance(answer, list) and len(recorded) == len(answer):
        return [
            words
            for index, (one, other) in enumerate(zip(recorded, answer, strict=True))
            for words in missing(one, other, varying, f"{place}[{index}]")
        ]
    return [] if recorded == answer else [f"{place} was {recorded!r}, and is {answer!r}"]
