"""A scheduler of each client. Each takes the arguments NAME CRON ZONE MAX_SECONDS COMMAND..."""

import shutil
import sys
from pathlib import Path

from released.test_clients import GO, MODULES, extract, install_node_client
from rig import ROOT, TENURE_BIN, run

HERE = Path(__file__).parent
#: The commit of each release that has schedulers.
RELEASES = {"0.1.3": "ead7e687", "0.1.4": "386727de"}
VERSIONS = [*RELEASES, "today"]
BINARIES = {name: f"{ROOT}/target/previous/tenure-{commit}" for name, commit in RELEASES.items()}
BINARIES["today"] = TENURE_BIN
REPEAT = """name=$1 cron=$2 zone=$3 seconds=$4
shift 4
exec "$0" run --repeat --cron="$cron" --zone="$zone" --ttl=5s --max-time="$seconds"s "$name" -- "$@"
"""
Programs = dict[str, list[str]]
PROGRAMS: Programs = {
    "command": ["sh", "-c", REPEAT, TENURE_BIN],
    "rust": [f"{Path(TENURE_BIN).parent}/examples/scheduled"],
    "python": [sys.executable, f"{HERE}/scheduled.py"],
    "go": [f"{ROOT}/target/go/bin/scheduled"],
    "node": ["node", f"{ROOT}/clients/node/build/replica.js"],
}
#: These are the examples, with four attempts and 20 s to finish. The others have the defaults.
PACED = ["go", "rust"]
#: The schedulers of 0.1.3, in a fleet with today's.
RELEASED = ["old-command", "old-python", "old-go", "old-node"]


def build_released_binaries() -> None:
    run(ROOT / "tests/released/upgrade", "--only-build", *RELEASES.values())


def build_programs(version: str, folder: Path) -> Programs:
    """The schedulers of one of `VERSIONS`, and the two whose work blocks their event loop.

    A release's command also stands for its Rust client, which would take minutes to build.
    """
    if version in RELEASES:
        clients = extract(RELEASES[version], "clients", folder)
        programs = _build_release(version, clients, folder)
    else:
        clients = ROOT / "clients"
        programs = PROGRAMS
        (folder / "node_modules").mkdir()
        (folder / "node_modules/tenure-client").symlink_to(clients / "node")
    python = ["env", f"PYTHONPATH={clients}/python", sys.executable]
    return programs | {
        "python": [*python, f"{HERE}/scheduled.py"],
        "blocking-python": [*python, f"{HERE}/blocking.py"],
        "blocking-node": ["node", str(shutil.copy(HERE / "blocking.mjs", folder))],
    }


def _build_release(version: str, clients: Path, folder: Path) -> Programs:
    source = extract(RELEASES[version], "examples/go/scheduled", folder)
    example = source.rename(clients / "go/scheduled")
    run("go", "build", cwd=example, env=GO)
    install_node_client(clients / "node", folder)
    (clients / "node/test/replica.ts").rename(folder / "replica.mts")
    flags = ["--noCheck", "--target", "es2022", "--module", "nodenext"]
    run(MODULES / ".bin/tsc", *flags, "replica.mts", cwd=folder)
    return {
        "command": ["sh", "-c", REPEAT, BINARIES[version]],
        "go": [f"{example}/scheduled"],
        "node": ["node", f"{folder}/replica.mjs"],
    }
