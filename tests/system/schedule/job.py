"""The scheduled job. It records its start and its end in the journal, and ends as the rig orders.

The rig sets JOB_FOLDER, JOB_CALLER (a number) and JOB_DUE (the occurrence that the caller is for).
"""

import fcntl
import json
import os
import select
import signal
import sys
import time
from pathlib import Path

FOLDER, CALLER = Path(os.environ["JOB_FOLDER"]), os.environ["JOB_CALLER"]


def record(**fields: object) -> None:
    with (FOLDER / "journal").open("a") as journal:
        journal.write(json.dumps({"caller": int(CALLER), **fields}) + "\n")


def is_alone() -> bool:
    """Takes a lock that the kernel keeps until this process has ended, however it ends."""
    try:
        lock = os.open(FOLDER / "lock", os.O_CREAT | os.O_WRONLY)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def main() -> None:
    began = time.monotonic()
    record(
        due=os.environ["JOB_DUE"],
        is_alone=is_alone(),
        key=os.environ.get("TENURE_OCCURRENCE"),
        holder=os.environ["TENURE_HOLDER"],
        token=os.environ["TENURE_TOKEN"],
        started_at_ms=time.time_ns() // 1_000_000,
    )
    order = FOLDER / f"{CALLER}.order"
    while not order.is_symlink():
        # libfaketime shifts the absolute deadline of `time.sleep`, although it is monotonic.
        select.select([], [], [], 0.05)
    code = int(os.readlink(order))
    record(code=code, ran_ms=int((time.monotonic() - began) * 1_000))
    if code > 128:
        os.kill(os.getpid(), signal.Signals(code - 128))
    sys.exit(code)


if __name__ == "__main__":
    main()
