"""One spelling for each name. Pure.

Unicode can spell `ä` as one character, or as `a` and a combining mark. The cluster normalizes both
to the composed form (NFC). The session must do the same. Otherwise two guards could share one
lease, and releasing one would not end the other's belief.
"""

from typing import Any
from unicodedata import normalize

#: The fields of a call that hold a name, or the start of one.
NAMES = frozenset(("namespace", "name", "holder", "prefix", "to"))


def nfc(value: Any) -> Any:
    """The composed form of a name."""
    # The server rejects values that are not strings, and names the field.
    return normalize("NFC", value) if isinstance(value, str) else value


def composed(fields: dict[str, Any]) -> dict[str, Any]:
    """The fields of a call, with their names composed."""
    return {field: nfc(value) if field in NAMES else value for field, value in fields.items()}
