"""A scheduler of each client. Each takes the arguments NAME CRON ZONE MAX_SECONDS COMMAND..."""

import sys
from pathlib import Path

from released.test_clients import GO, MODULES, extract, install_node_client
from rig import ROOT, TENURE_BIN, run

RELEASE = "ead7e687"
RELEASED_BIN = f"{ROOT}/target/previous/tenure-{RELEASE}"
REPEAT = """name=$1 cron=$2 zone=$3 seconds=$4
shift 4
exec "$0" run --repeat --cron="$cron" --zone="$zone" --ttl=5s --max-time="$seconds"s "$name" -- "$@"
"""
Programs = dict[str, list[str]]
PROGRAMS: Programs = {
    "command": ["sh", "-c", REPEAT, TENURE_BIN],
    "rust": [f"{Path(TENURE_BIN).parent}/examples/scheduled"],
    "python": [sys.executable, str(Path(__file__).with_name("scheduled.py"))],
    "go": [f"{ROOT}/target/go/bin/scheduled"],
    "node": ["node", f"{ROOT}/clients/node/build/replica.js"],
}
#: These are the examples, with four attempts and 20 s to finish. The others have the defaults.
PACED = ["go", "rust"]
RELEASED = ["old-command", "old-python", "old-go", "old-node"]


def build_released_binary() -> None:
    run(ROOT / "tests/released/upgrade", "--only-build", RELEASE)


def build_released_programs(folder: Path) -> Programs:
    """The release's command also stands for its Rust client, which would take minutes to build."""
    clients = extract(RELEASE, "clients", folder)
    example = extract(RELEASE, "examples/go/scheduled", folder).rename(clients / "go/scheduled")
    run("go", "build", cwd=example, env=GO)
    install_node_client(clients / "node", folder)
    (clients / "node/test/replica.ts").rename(folder / "replica.mts")
    flags = ["--noCheck", "--target", "es2022", "--module", "nodenext"]
    run(MODULES / ".bin/tsc", *flags, "replica.mts", cwd=folder)
    return {
        "old-command": ["sh", "-c", REPEAT, RELEASED_BIN],
        "old-python": ["env", f"PYTHONPATH={clients}/python", *PROGRAMS["python"]],
        "old-go": [f"{example}/scheduled"],
        "old-node": ["node", f"{folder}/replica.mjs"],
    }
