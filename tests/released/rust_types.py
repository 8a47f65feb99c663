"""Writes Rust code that compiles only while a release's public types keep their shapes.

    python3 tests/released/rust_types.py CHECKOUT_OF_THE_RELEASE OUTPUT_FOLDER

The code destructures each struct and matches each enum under one of its paths, and shows that its
other paths name the same type. The input is rustdoc's JSON, whose format can change with Rust.
"""

import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

# The name of each published library, and its name in programs. Dependencies come first.
CRATES = {
    "lease": "lease",
    "tenure_api": "api",
    "input": "input",
    "clock": "clock",
    "tenure_client": "tenure_client",
}
HEADER = """//! Generated from a release by `tests/released/rust_types.py`. Do not edit it.

#![allow(deprecated, unused_imports, unused_qualifications, reason = "all released paths must work")]

/// Takes a pointer, because a reference to a `Box<T>` would coerce to a `&T`.
fn is<T>(_: *const T) {}
"""
# A library, and the id of an item in its JSON.
Key = tuple[str, str]


class Release:
    def __init__(self, folder: pathlib.Path) -> None:
        self.docs = {name: json.loads((folder / f"{name}.json").read_text()) for name in CRATES}
        self.definitions = {
            (summary["kind"], *summary["path"]): (crate, number)
            for crate, doc in self.docs.items()
            for number, summary in doc["paths"].items()
            if summary["crate_id"] == 0
        }
        self.paths: dict[Key, list[str]] = {}
        for crate, name in CRATES.items():
            root = (crate, str(self.docs[crate]["root"]))
            for path, key in sorted(self.types(root, name)):
                self.paths.setdefault(key, []).append(path)

    def item(self, crate: str, number: str | int) -> Any:
        return self.docs[crate]["index"][str(number)]

    def definition(self, crate: str, number: int) -> Key:
        if str(number) in self.docs[crate]["index"]:
            return crate, str(number)
        summary = self.docs[crate]["paths"][str(number)]
        return self.definitions[summary["kind"], *summary["path"]]

    def exports(self, module: Key) -> dict[str, Key]:
        crate = module[0]
        named: dict[str, Key] = {}
        globbed: dict[str, Key] = {}
        for number in self.item(*module)["inner"]["module"]["items"]:
            item = self.item(crate, number)
            match item["inner"]:
                case {"use": {"is_glob": True, "id": target}}:
                    globbed |= self.exports(self.definition(crate, target))
                case {"use": {"name": name, "id": target}}:
                    named[name] = self.definition(crate, target)
                case {"module": _} | {"struct": _} | {"enum": _} | {"type_alias": _} | {"trait": _}:
                    named[item["name"]] = (crate, str(number))
        return globbed | named

    def types(self, module: Key, prefix: str) -> Iterator[tuple[str, Key]]:
        for name, key in self.exports(module).items():
            (kind,) = self.item(*key)["inner"]
            if kind == "module":
                yield from self.types(key, f"{prefix}::{name}")
            elif kind in ("struct", "enum", "type_alias", "trait"):
                yield f"{prefix}::{name}", key

    def name(self, crate: str, number: int) -> str:
        path = self.docs[crate]["paths"][str(number)]["path"]
        if path[0] in CRATES:
            return self.paths[self.definition(crate, number)][0]
        if path[-1] in ("Box", "Option", "String", "Vec"):
            return str(path[-1])
        # Rustdoc names the module of the definition, which is often private.
        if path[0] in ("alloc", "core", "std"):
            return f"std::{path[1]}::{path[-1]}"
        return f"{path[0]}::{path[-1]}"

    def spell(self, crate: str, node: Any) -> str:
        """The source text of a type. All lifetimes are static, and type parameters are `()`."""
        match node:
            case {"primitive": name}:
                return str(name)
            case {"generic": _} | None:
                return "()"
            case {"lifetime": _} if len(node) == 1:
                return "'static"
            case {"resolved_path": inner} | {"type": inner} | {"trait": inner}:
                return self.spell(crate, inner)
            case {"id": number, "args": None}:
                return self.name(crate, number)
            case {"id": number, "args": {"angle_bracketed": {"args": arguments}}}:
                return f"{self.name(crate, number)}<{self.spell(crate, arguments)}>"
            case {"id": number, "args": {"parenthesized": {"inputs": inputs, "output": output}}}:
                result = f" -> {self.spell(crate, output)}" if output else ""
                return f"{self.name(crate, number)}({self.spell(crate, inputs)}){result}"
            case {"dyn_trait": {"traits": traits}}:
                return "dyn " + " + ".join(self.spell(crate, it) for it in traits)
            case {"borrowed_ref": {"is_mutable": is_mutable, "type": inner}}:
                return f"&{'mut ' if is_mutable else ''}{self.spell(crate, inner)}"
            case {"tuple": parts}:
                return f"({self.spell(crate, parts)})"
            case {"slice": inner}:
                return f"[{self.spell(crate, inner)}]"
            case {"array": {"type": inner, "len": length}}:
                return f"[{self.spell(crate, inner)}; {length}]"
            case list():
                return "".join(f"{self.spell(crate, it)}," for it in node)
        raise ValueError(f"add a case for this type: {node}")

    def destructure(self, crate: str, item: Any) -> tuple[str, str]:
        """The pattern of a struct's or variant's fields, and statements that check their types."""
        (inner,) = item["inner"].values()
        is_open = "non_exhaustive" in item["attrs"]
        match inner["kind"]:
            case {"tuple": numbers}:
                is_open |= None in numbers
            case {"plain": body} | {"struct": body}:
                numbers = body["fields"]
                is_open |= body["has_stripped_fields"]
            case _:
                return "{ .. }" if is_open else "", ""
        is_tuple = "tuple" in inner["kind"]
        bindings = []
        checks = ""
        for field in (self.item(crate, it) for it in numbers if it is not None):
            name = f"field{field['name']}" if is_tuple else field["name"]
            bindings.append(f"{field['name']}: {name}" if is_tuple and is_open else name)
            checks += f"is::<{self.spell(crate, field['inner']['struct_field'])}>({name});"
        pattern = ", ".join([*bindings, ".."] if is_open else bindings)
        return f"({pattern})" if is_tuple and not is_open else f"{{ {pattern} }}", checks

    def pin(self, key: Key, path: str) -> str:
        crate = key[0]
        item = self.item(*key)
        ((kind, inner),) = item["inner"].items()
        if kind == "trait":
            return f"use {path} as _;"
        parameters = inner["generics"]["params"]
        arguments = ",".join("'static" if "lifetime" in it["kind"] else "()" for it in parameters)
        generics = f"<{arguments}>" if arguments else ""
        if path != self.paths[key][0]:
            body = f"is::<{self.paths[key][0]}{generics}>(it)"
        elif kind == "type_alias":
            body = f"is::<{self.spell(crate, inner['type'])}>(it)"
        elif kind == "struct":
            pattern, checks = self.destructure(crate, item)
            body = f"{{ let {path}{pattern} = it; {checks} }}"
        else:
            arms = ""
            for variant in (self.item(crate, it) for it in inner["variants"]):
                pattern, checks = self.destructure(crate, variant)
                arms += f"{path}::{variant['name']}{pattern} => {{ {checks} }}"
            if "non_exhaustive" in item["attrs"]:
                arms += "_ => {}"
            body = f"match it {{ {arms} }}"
        return f"const _: fn(&{path}{generics}) = |it| {body};"


def document(checkout: pathlib.Path) -> pathlib.Path:
    target = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", checkout / "target")).resolve()
    command = ["cargo", "doc", "--locked", "--no-deps", "--lib", "--features=tenure-client/testing"]
    command += [f"--package=tenure-{name.removeprefix('tenure_')}" for name in CRATES]
    variables = {
        "CARGO_TARGET_DIR": str(target),
        "RUSTC_BOOTSTRAP": "1",
        "RUSTDOCFLAGS": "-Zunstable-options --output-format=json --document-hidden-items",
    }
    subprocess.run(command, cwd=checkout, env=os.environ | variables, check=True)
    return target / "doc"


def main(checkout: pathlib.Path, output: pathlib.Path) -> None:
    release = Release(document(checkout))
    paths = sorted((path, key) for key, paths in release.paths.items() for path in paths)
    output.mkdir(parents=True, exist_ok=True)
    for name in CRATES.values():
        pins = [release.pin(key, path) for path, key in paths if path.startswith(f"{name}::")]
        file = output / f"{name}.rs"
        file.write_text("\n".join([HEADER, *pins]))
        subprocess.run(["rustfmt", file], check=True)
    print(f"{len(release.paths)} types under {len(paths)} paths")


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:]))
