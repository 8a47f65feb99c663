"""usage: cyclonedx.py LOCK_FILE HOMEPAGE

Converts the output of `cargo tree` to CycloneDX 1.5. Each line of stdin is
`PLATFORM|DEPTH|NAME vVERSION|LICENCE|REPOSITORY|`, and each platform starts with the program.
"""

import json
import sys
import tomllib
from pathlib import Path
from urllib.parse import quote

#: It has no version here, because the copies of Rust and of Zig can differ.
MUSL: dict[str, object] = {
    "type": "library",
    "bom-ref": "musl",
    "name": "musl",
    "licenses": [{"expression": "MIT"}],
}


def main(lock_file: str, homepage: str) -> None:
    locked = tomllib.loads(Path(lock_file).read_text())["package"]
    checksums = {(it["name"], it["version"]): it.get("checksum") for it in locked}
    components: dict[str, dict[str, object]] = {}
    dependencies: dict[str, set[str]] = {}
    platforms: dict[str, set[str]] = {}
    ancestors: list[str] = []
    for line in sys.stdin:
        platform, depth, package, licence, repository, _ = line.split("|")
        name, version = package.split()[:2]
        version = version.removeprefix("v")
        reference = f"{name}@{version}"
        component: dict[str, object] = {
            "type": "library" if int(depth) else "application",
            "bom-ref": reference,
            "name": name,
            "version": version,
            # Old crates separate alternatives with a slash, which SPDX does not allow.
            "licenses": [{"expression": " OR ".join(it.strip() for it in licence.split("/"))}],
        }
        # The workspace's crates get no purl: on crates.io, their names belong to other projects.
        if checksum := checksums[name, version]:
            component["purl"] = f"pkg:cargo/{name}@{quote(version)}"
            component["hashes"] = [{"alg": "SHA-256", "content": checksum}]
        if url := repository if checksum else homepage:
            component["externalReferences"] = [{"type": "vcs", "url": url}]
        components[reference] = component
        dependencies.setdefault(reference, set())
        platforms.setdefault(reference, set()).add(platform)
        del ancestors[int(depth) :]
        if ancestors:
            dependencies[ancestors[-1]].add(reference)
        ancestors.append(reference)

    program = ancestors[0]
    if static := {it for it in platforms[program] if it.endswith("-static")}:
        components["musl"] = MUSL
        platforms["musl"] = static
        dependencies[program].add("musl")
    for reference, component in components.items():
        component["properties"] = [
            {"name": "tenure:platform", "value": it} for it in sorted(platforms[reference])
        ]

    bill = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": components.pop(program)},
        "components": [components[it] for it in sorted(components)],
        "dependencies": [
            {"ref": it, "dependsOn": sorted(dependencies[it])} for it in sorted(dependencies)
        ],
    }
    print(json.dumps(bill, indent=2))


if __name__ == "__main__":
    main(*sys.argv[1:])
