"""Detects a `TZ` that the C library does not apply. It then silently uses UTC or an earlier zone,
and machines with the same `TZ` give one day two keys."""

import contextlib
import os
import re
import time
import zoneinfo
from datetime import datetime

from ..configuration.mistakes import warn_once

_UTC = re.compile(r"|(Etc/)?((UTC|UCT|GMT)([+-]?0)?|Universal|Zulu|Greenwich)", re.IGNORECASE)
_NAME = r"([A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)"
_POSIX_RULE = re.compile(rf"{_NAME}[+-]?\d[\d:]*(?:{_NAME}[\d:+-]*(?:,.+,.+)?)?")


def check_zone(at_most_once: bool = False) -> None:
    """Warns if `TZ` is not applied, or with `at_most_once` raises ValueError."""
    value = os.environ.get("TZ")
    if value is None or _is_applied(value.removeprefix(":")):
        return
    remedy = (
        "Install the system's zone files (tzdata), correct TZ, or use TZ=UTC on every machine. "
        "If the program sets TZ itself, call time.tzset()"
        if hasattr(time, "tzset")
        else "On Windows, unset TZ and set the system's zone, or use TZ=UTC on every machine"
    )
    message = (
        f"TZ is {value!r}, but this process does not apply it, so a job can run under two keys. "
        + remedy
    )
    if at_most_once:
        raise ValueError(f"{message}. The job has not started")
    warn_once(message)


def _is_applied(name: str) -> bool:
    now = time.time()
    local = time.localtime(now)
    if _UTC.fullmatch(name):
        return local.tm_gmtoff == 0
    for folder in (os.environ.get("TZDIR") or "/usr/share/zoneinfo", *zoneinfo.TZPATH):
        path = os.path.join(folder, name)
        with contextlib.suppress(OSError, ValueError), open(path, "rb") as file:
            expected = datetime.fromtimestamp(now, zoneinfo.ZoneInfo.from_file(file))
            offset = expected.utcoffset()
            assert offset is not None
            if (expected.tzname(), offset.total_seconds()) == (local.tm_zone, local.tm_gmtoff):
                return True
    rule = _POSIX_RULE.fullmatch(name)
    return rule is not None and local.tm_zone in [one.strip("<>") for one in rule.groups("")]
