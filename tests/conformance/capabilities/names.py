"""Checks that the calls in a table of the docs exist in the clients' sources.

A cell has one or more code spans. A span is `name` or `Owner.name` (in Rust, `Owner::name`), and
may end in `(option, …)`. `name` must be public, and a member of `Owner` if that is given. Each
option must be a word of the client's code. In Python, `Owner` must be a class of both APIs, unless
the span begins with `tenure.`.
"""

import functools
import pkgutil
import re
from collections.abc import Callable, Iterator
from inspect import getsource

from rig import ROOT

#: The columns after the first, and the folder and file pattern of each client's source.
SOURCES = {
    "Rust": ("clients/rust/src", "*.rs"),
    "Python": ("clients/python/tenure", "*.py"),
    "Go": ("clients/go", "*.go"),
    "Node": ("clients/node/src", "*.ts"),
    "Java": ("clients/java/client/src/main/java", "*.java"),
}
CONTRACT = ROOT / "docs/reference/clients.md"
#: The cell of a capability that a client leaves out. Only Java may do that.
LACKING = "—"
SPAN = re.compile(
    r"(?:new )?(?:(?P<owner>[\w.:]+?)(?:\.|::))?(?P<name>\w+)(?:\((?P<options>.*)\))?"
)
NOT_PRODUCT = re.compile(r"(^|/)(tests?|internal)[/.]|_test\.go$")

#: The cells of each row, by the row's title.
Table = dict[str, list[str]]


def read_table(page: str) -> Table:
    """The page's only table that has a column for each client."""
    columns = re.escape(" | ".join(SOURCES))
    header = rf"^\|[^|\n]*\| {columns} \|\n\|[-|]+\n((?:\|.*\n)+)"
    [body] = re.findall(header, page, re.MULTILINE)
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in body.splitlines()]
    table = {re.sub(r"\[(.*)\]\(.*\)", r"\1", title): cells for title, *cells in rows}
    assert len(table) == len(rows), "two rows have the same title"
    return table


def gaps(table: Table) -> Iterator[str]:
    """Describes each empty cell, and each call that does not exist."""
    for title, cells in table.items():
        for column, language in enumerate(SOURCES):
            cell = "".join(cells[column : column + 1])
            spans = re.findall(r"`([^`]+)`", cell)
            if not spans and (language, cell) != ("Java", LACKING):
                yield f'the row "{title}" names no call for {language}'
            for span in spans:
                if not exists(language, span):
                    yield f'the row "{title}" names `{span}`, which the {language} client lacks'


def exists(language: str, span: str) -> bool:
    parts = SPAN.fullmatch(span)
    if not parts:
        return False
    code = code_of(language)
    options = re.findall(r"\w+", parts["options"] or "")
    has_options = all(re.search(rf"\b{option}\b", code) for option in options)
    return has_options and DEFINES[language](code, parts["owner"], parts["name"])


@functools.cache
def code_of(language: str) -> str:
    """The client's source, without tests and comments."""
    folder, pattern = SOURCES[language]
    files = sorted((ROOT / folder).rglob(pattern))
    files = [file for file in files if not NOT_PRODUCT.search(str(file.relative_to(ROOT / folder)))]
    text = "\n".join(file.read_text() for file in files)
    return re.sub(r"^\s*(//|/\*|\* |\*/|# ).*$", "", text, flags=re.MULTILINE)


def has_member(code: str, opening: str, member: str) -> bool:
    """Whether `member` is in a top-level block whose first line matches `opening`."""
    blocks = re.findall(rf"^{opening}.*\n((?:(?![}})]).*\n)*)", code, re.MULTILINE)
    return any(re.search(member, block, re.MULTILINE) for block in blocks)


def rust_defines(code: str, owner: str | None, name: str) -> bool:
    if owner is None:
        return bool(
            re.search(rf"^pub (async )?(fn|struct|enum|trait|const) {name}\b", code, re.MULTILINE)
        )
    opening = rf"(?:impl(?:<.*>)?|pub struct|pub enum) {owner}\b(?! for)"
    return has_member(code, opening, rf"^    (pub (const |async )*fn |pub |(?=[A-Z])){name}\b")


def python_defines(_: str, owner: str | None, name: str) -> bool:
    path = f"{owner}.{name}" if owner else name
    paths = [path] if path.startswith("tenure.") else [f"tenure.{path}", f"tenure.sync.{path}"]
    return not name.startswith("_") and all(map(python_resolves, paths))


def python_resolves(path: str) -> bool:
    parent_path, _, name = path.rpartition(".")
    try:
        parent = pkgutil.resolve_name(parent_path)
    except AttributeError, ImportError:
        return False
    # The attributes of instances, and the fixture without pytest, exist only in the source.
    definition = rf"\bself\.{name} = |^    def {name}\("
    return hasattr(parent, name) or bool(re.search(definition, getsource(parent), re.MULTILINE))


def go_defines(code: str, owner: str | None, name: str) -> bool:
    if not name[0].isupper():
        return False
    if owner is None or owner.islower():
        is_declared = bool(re.search(rf"^(func|type|var) {name}\b", code, re.MULTILINE))
        return is_declared or has_member(code, r"(?:var|const) \(", rf"^\t{name}\b")
    is_method = bool(re.search(rf"^func \(\w+ \*?{owner}\) {name}\(", code, re.MULTILINE))
    return is_method or has_member(code, f"type {owner} ", rf"^\t{name}\b")


def node_defines(code: str, owner: str | None, name: str) -> bool:
    if owner is None:
        kinds = "function|class|interface|const"
        return bool(re.search(rf"^export (async )?({kinds}) {name}\b", code, re.MULTILINE))
    member = rf"^  (readonly |async |get |static |\*)*{name}[(<:?]"
    return has_member(code, rf"export (?:class|interface) {owner}\b", member)


def java_defines(code: str, owner: str | None, name: str) -> bool:
    opening = r"public (?:\w+ )*(?:class|record|interface)"
    if owner is None:
        return bool(re.search(rf"^{opening} {name}\b", code, re.MULTILINE))
    # The members of a nested class are in the block of its outer class.
    outer, *nested = owner.split(".")
    indent = "  " * (1 + len(nested))
    return has_member(code, rf"{opening} {outer}\b", rf"^{indent}public [^(\n]* {name}\(")


DEFINES: dict[str, Callable[[str, str | None, str], bool]] = {
    "Rust": rust_defines,
    "Python": python_defines,
    "Go": go_defines,
    "Node": node_defines,
    "Java": java_defines,
}
