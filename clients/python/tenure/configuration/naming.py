"""Makes the name of a lease from any text. Pure.

Never change this mapping: replicas of two versions, or in two languages, would no longer exclude
each other. All clients test it with tests/conformance/names.json.
"""

import hashlib
import re
import uuid

NAME_BYTES_MAX = 256
READABLE_MAX = 32
HASH_BYTES = 16

Part = str | int | uuid.UUID

#: Up to 64 visible ASCII characters, except `/` and `~`.
_PLAIN = re.compile(r"[!-.0-}]{1,64}")
_WORD = re.compile(r"[A-Za-z0-9]+")


def lease_name(first: Part, /, *rest: Part) -> str:
    """Joins the parts with slashes. A part that would not be valid, or that contains a slash, is
    replaced by its readable start and a hash. So any text gives a valid name, and different parts
    give different names. A number or a UUID counts as its `str`.

        lease_name("billing", "account", 7)     billing/account/7
        lease_name("billing", "page", "a/b")    billing/page/a-b~c14cddc033f64b9dea80ea675cf280a0
    """
    parts = [_mapped(_text(part)) for part in (first, *rest)]
    name = "/".join(parts)
    return name if len(name) <= NAME_BYTES_MAX else f"{parts[0]}/~~{_hash(name)}"


def is_plain(text: str) -> bool:
    """Whether a part stays as it is."""
    return _PLAIN.fullmatch(text) is not None and text not in (".", "..")


def _text(part: Part) -> str:
    if isinstance(part, str):
        return part
    if isinstance(part, int | uuid.UUID) and not isinstance(part, bool):
        return str(part)
    # The text of another object may contain its address, and so differ between replicas.
    raise TypeError(
        f"a part of a name has the type {type(part).__name__}: give a str, an int or a UUID"
    )


def _mapped(text: str) -> str:
    if is_plain(text):
        return text
    readable = "-".join(_WORD.findall(text))[:READABLE_MAX]
    return f"{readable}~{_hash(text)}"


def _hash(text: str) -> str:
    # A lone surrogate has no UTF-8 form, and counts as U+FFFD.
    whole = text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    return hashlib.sha256(whole.encode()).digest()[:HASH_BYTES].hex()
