"""Generates the reference of commands, routes, settings and metrics from their definitions.

Each function yields the lines of Markdown that follow a page's introduction in the book. The
sources are the binary in $TENURE_BIN, openapi.json and metrics.tsv. The server's tests keep those
two files equal to its code.
"""

import json
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

DOCS = Path(__file__).resolve().parent
SETTING = re.compile(r"# (.+)\n# In the environment: (\w+)\.\n(# )?([\w.]+) = (.+)")

Schema = dict[str, Any]


def tenure(*arguments: str) -> str:
    """Runs without variables, because the help and the settings would show their values."""
    return subprocess.check_output([os.environ["TENURE_BIN"], *arguments], env={}, encoding="utf-8")


def table(header: list[str], rows: Iterable[list[str]]) -> Iterator[str]:
    yield ""
    for row in (header, ["---"] * len(header), *rows):
        cells = (cell.replace("\n", " ").replace("|", r"\|") for cell in row)
        yield f"| {' | '.join(cells)} |"
    yield ""


def commands(*command: str) -> Iterator[str]:
    text = tenure(*command, "--help")
    yield f"{'###' if len(command) > 1 else '##'} {' '.join(('tenure', *command))}"
    yield f"```text\n{text}```"
    # The top level lists its commands under several headings.
    listing = text.partition("\nCommands:\n")[2].partition("\n\n")[0] if command else text
    for name in re.findall(r"(?m)^  ([a-z][a-z-]*)  ", listing):
        if name != "help":
            yield from commands(*command, name)


def settings() -> Iterator[str]:
    sections = defaultdict(list)
    for block in tenure("serve", "--print-config").strip().split("\n\n")[1:]:
        setting = SETTING.fullmatch(block)
        assert setting, f"cannot parse this setting:\n{block}"
        description, variable, varies, key, value = setting.groups()
        section = f"`[{key.partition('.')[0]}]`" if "." in key else "Top level"
        default = "see description" if varies else f"`{value}`"
        sections[section].append([f"`{key}`<br>`{variable}`", default, description])
    for section, rows in sorted(sections.items()):
        yield f"### {section}"
        yield from table(["setting and variable", "default", "description"], rows)


def metrics() -> Iterator[str]:
    sections = defaultdict(list)
    for line in (DOCS / "metrics.tsv").read_text(encoding="utf-8").splitlines():
        section, name, kind, labels, meaning = line.split("\t")
        sections[section].append([f"`{name}`", kind, re.sub(r"\w+", r"`\g<0>`", labels), meaning])
    for section, rows in sections.items():
        yield f"## {section}"
        yield from table(["metric", "type", "labels", "meaning"], rows)


def type_of(schema: Schema) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name.lower()})"
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"] if value is not None)
    if "items" in schema:
        return f"array of {type_of(schema['items'])}"
    if schema.get("additionalProperties"):
        return f"map of {type_of(schema['additionalProperties'])}"
    kinds = schema.get("type") or [type_of(variant) for variant in schema.get("oneOf", [])]
    return kinds if isinstance(kinds, str) else " or ".join(k for k in kinds if k != "null")


def field(name: str, schema: Schema, is_required: bool) -> list[str]:
    # An optional reference has its description in one of its variants.
    texts = (part.get("description", "") for part in (schema, *schema.get("oneOf", [])))
    return [f"**`{name}`**" if is_required else f"`{name}`", type_of(schema), max(texts, key=len)]


def fields(schema: Schema, prefix: str = "") -> Iterator[list[str]]:
    for name, inner in schema.get("properties", {}).items():
        yield field(prefix + name, inner, name in schema.get("required", []))
        yield from fields(inner, f"{prefix}{name}.")


def type_rows(schema: Schema) -> Iterator[list[str]]:
    """The rows of an object's fields, or of all variants or parts of a composed type."""
    if parts := schema.get("oneOf") or schema.get("allOf"):
        for part in parts:
            rows = list(type_rows(part))
            rows[0][2] = rows[0][2] or part.get("description", "")
            yield from rows
    else:
        yield from list(fields(schema)) or [["", type_of(schema), ""]]


def body_of(message: Schema) -> str:
    return ", ".join(
        type_of(body["schema"]) if "$ref" in body.get("schema", {}) else f"`{media_type}`"
        for media_type, body in message.get("content", {}).items()
    )


def route(operation: Schema) -> Iterator[str]:
    yield f"{operation['summary']} {operation.get('description', '')}\n"
    if "requestBody" in operation:
        yield f"Body: {body_of(operation['requestBody'])}"
    # The only reference is the header Tenure-Cluster, which api.md describes.
    parameters = [
        [*field(it["name"], it["schema"] | it, it.get("required", False)), it["in"]]
        for it in operation.get("parameters", [])
        if "$ref" not in it
    ]
    if parameters:
        yield from table(["parameter", "type", "meaning", "in"], parameters)
    responses = operation["responses"].items()
    rows = ([status, body_of(it), it["description"]] for status, it in responses)
    yield from table(["status", "body", "meaning"], rows)


def routes() -> Iterator[str]:
    document = json.loads((DOCS / "openapi.json").read_bytes())
    yield "## Paths"
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            yield f"### `{method.upper()} {path}`"
            yield from route(operation)
    yield "## Types"
    for name, schema in document["components"]["schemas"].items():
        yield f"### {name}\n{schema['description']}"
        yield from table(
            ["variant" if "oneOf" in schema else "field", "type", "meaning"], type_rows(schema)
        )


GENERATED = {
    "reference/commands.md": commands,
    "reference/configuration.md": settings,
    "reference/metrics.md": metrics,
    "reference/routes.md": routes,
}
