"""The names of TENURE_BIN that scripts and dashboards depend on: flags, settings, metrics, routes."""

import contextlib
import functools
import re
from collections.abc import Iterator
from typing import Any

from rig import (
    ROOT,
    Member,
    attempt_tenure,
    new_folder,
    run_tenure,
    until,
)

from .member import start_member


@functools.cache
def help_of(command: str) -> str:
    return run_tenure(*command.split(), "--help")


def flags(command: str) -> list[str]:
    """The long and short flags in a command's help, and their environment variables."""
    text = help_of(command)
    pairs = re.findall(r"(?m)^ {2,6}(?:(-\w), )?(--[\w-]+)", text)
    found = {flag for pair in pairs for flag in pair} | set(re.findall(r"\[env:\s+(\w+)", text))
    return sorted(found - {"", "-h", "--help"})


def is_hidden_flag(command: str, flag: str) -> bool:
    """Whether a command accepts a flag that its help does not list."""

    def complaint(name: str) -> str:
        tried = attempt_tenure(*command.split(), f"{name}=", "--help")
        return tried.stderr.partition("\n")[0].replace(name, "FLAG")

    # The wording of the error may change, so an invented flag supplies it.
    return flag.startswith("-") and complaint(flag) != complaint("--no-such-flag")


def all_flags(command: str = "") -> dict[str, list[str]]:
    """The flags of a command, and of all commands below it."""
    found = {command: flags(command)}
    listed = help_of(command).partition("\nUsage: ")[2].partition("\nOptions:\n")[0]
    for name in re.findall(r"(?m)^  ([a-z][\w-]*) ", listed):
        if name != "help":
            found |= all_flags(f"{command} {name}".strip())
    return found


def metrics(member: Member) -> list[str]:
    return re.findall(r"(?m)^(\w+)[ {]", member.http("GET", "/metrics")[1])


def names() -> dict[str, list[str]]:
    with contextlib.ExitStack() as stack:
        folder = new_folder(stack, in_memory=True)
        member = start_member(stack, folder, ["--dev", "--juju", "--data", "data"])
        # Only a leader reports this, and not from its first moment.
        late = "tenure_member_lag_entries"
        until(late, lambda: late in metrics(member))
        served = metrics(member)
        document = member.http("GET", "/v1/openapi.json")[1]
    settings = run_tenure("serve", "--print-config")
    # A lone member without TLS lacks some metrics. This file has the complete list.
    rows = [line.split("\t")[1:4] for line in (ROOT / "docs/metrics.tsv").read_text().splitlines()]
    found = {
        "settings": re.findall(r"(?m)^(?:# )?([a-z_.]+) = ", settings),
        "metrics": served,
        "metric types and labels": [" ".join(row).strip() for row in rows],
        "routes": list(routes(document["paths"])),
        "schemas": [
            f"{name} {word}".strip()
            for name, schema in document["components"]["schemas"].items()
            for word in ("", *fields(schema))
        ],
    }
    return {kind: sorted(set(listed)) for kind, listed in found.items()}


def routes(paths: dict[str, Any]) -> Iterator[str]:
    """Each route, and each of its parameters."""
    for path, methods in paths.items():
        for method, operation in methods.items():
            yield f"{method.upper()} {path}"
            for parameter in operation.get("parameters", []):
                name = parameter.get("name") or parameter["$ref"].rpartition("/")[2]
                yield f"{method.upper()} {path} {name}"


def fields(schema: dict[str, Any]) -> Iterator[str]:
    """The properties and the enumerated values of a schema, and of the schemas inside it."""
    yield from schema.get("enum", [])
    for name, inner in schema.get("properties", {}).items():
        yield name
        yield from (f"{name}.{field}" for field in fields(inner))
    for inner in schema.get("oneOf", []) + schema.get("allOf", []):
        yield from fields(inner)
