"""The examples of docs/reference/etcd.md, so that the test runs what users read."""

import re
import textwrap
from typing import Any

import yaml
from rig import ROOT

#: Replaces the page's keyspace. The test reads keys with a certificate, which selects this one.
KEYSPACE = "etcd"


def blocks(heading: str) -> list[str]:
    """The code blocks between this heading and the next one."""
    sections = re.split(
        r"^#+ (.*)\n", (ROOT / "docs/reference/etcd.md").read_text(), flags=re.MULTILINE
    )
    section = sections[sections.index(heading) + 1]
    found = re.findall(r"```\w+\n(.*?) *```", section, flags=re.DOTALL)
    return [textwrap.dedent(block) for block in found]


def fill(text: str, values: dict[str, str]) -> str:
    """Replaces an example's placeholders. Each must occur, so that no example host is contacted."""
    for placeholder, value in values.items():
        assert placeholder in text, (
            f"docs/reference/etcd.md no longer has {placeholder} in:\n{text}"
        )
        text = text.replace(placeholder, value)
    assert ".example" not in text, f"a host of docs/reference/etcd.md was not replaced in:\n{text}"
    return text


def configuration(hosts: str, ca: str, token: str) -> dict[str, Any]:
    """The part of patroni.yml that the page shows."""
    [text] = blocks("Patroni")
    values = {
        "a.example:2379,b.example:2379,c.example:2379": hosts,
        "/etc/patroni/client.crt": ca,
        "keyspace=patroni": f"keyspace={KEYSPACE}",
        "TOKEN": token,
    }
    settings: dict[str, Any] = yaml.safe_load(fill(text, values))
    return settings
