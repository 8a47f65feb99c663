"""The client uses no private name of Python or of another library."""

import ast
import re

from server import HERE

#: These have an underscore, but are in Python's documentation.
DOCUMENTED = {"_thread", "_exit"}
PRIVATE = re.compile(r"_[a-zA-Z]\w*")


def foreign_names(sources):
    """The private names that the sources use, but do not define."""
    defined, used = set(), set()
    for node in (node for source in sources for node in ast.walk(ast.parse(source))):
        match node:
            case (
                ast.FunctionDef(name=name)
                | ast.AsyncFunctionDef(name=name)
                | ast.ClassDef(name=name)
            ):
                defined.add(name)
            case ast.Attribute(attr=name, ctx=ast.Store()) | ast.Name(id=name, ctx=ast.Store()):
                defined.add(name)
            case ast.Attribute(attr=name) | ast.alias(name=name) | ast.Constant(value=str(name)):
                used.add(name)
    return {name for name in used - defined - DOCUMENTED if PRIVATE.fullmatch(name)}


def test_client_uses_no_private_name_of_others():
    sources = [file.read_text() for file in (HERE.parent / "tenure").rglob("*.py")]
    assert foreign_names(sources) == set()
    planted = "import _ssl; asyncio._get_running_loop(); getattr(task, '_fut_waiter')"
    assert foreign_names([*sources, planted]) == {"_ssl", "_get_running_loop", "_fut_waiter"}
