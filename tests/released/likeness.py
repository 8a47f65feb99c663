"""Checks that a response contains everything that the recorded response contains.

New fields are allowed. Times change, so only their types are compared.
"""

from typing import Any

VARYING = {"ago_ms", "held_for_ms", "hold_ms", "now_ms", "remained_ms", "remaining_ms"}


def missing(recorded: Any, answer: Any, place: str = "answer") -> list[str]:
    """Describes each part of `recorded` that is missing or different in `answer`."""
    if isinstance(recorded, dict) and isinstance(answer, dict):
        found = []
        for name, value in recorded.items():
            if name not in answer:
                found.append(f"{place}.{name} is missing")
            elif name in VARYING:
                if type(value) is not type(answer[name]):
                    found.append(f"{place}.{name} was {value!r}, and is {answer[name]!r}")
            else:
                found += missing(value, answer[name], f"{place}.{name}")
        return found
    if isinstance(recorded, list) and isinstance(answer, list) and len(recorded) == len(answer):
        return [
            words
            for index, (one, other) in enumerate(zip(recorded, answer, strict=True))
            for words in missing(one, other, f"{place}[{index}]")
        ]
    return [] if recorded == answer else [f"{place} was {recorded!r}, and is {answer!r}"]
