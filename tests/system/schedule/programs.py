"""A scheduler of each client. Each takes the arguments NAME CRON ZONE MAX_SECONDS COMMAND..."""

import shutil
import sys
from pathlib import Path

from rig import ROOT, TENURE_BIN

HERE = Path(__file__).parent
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


def blocking_programs(folder: Path) -> Programs:
    """The schedulers whose work blocks their event loop."""
    (folder / "node_modules").mkdir()
    (folder / "node_modules/tenure-client").symlink_to(ROOT / "clients/node")
    return {
        "python": [sys.executable, f"{HERE}/blocking.py"],
        "node": ["node", str(shutil.copy(HERE / "blocking.mjs", folder))],
    }
