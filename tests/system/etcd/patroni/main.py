"""Runs two unchanged Patroni nodes with real PostgreSQL on three Tenure members, with TLS and tokens.

Patroni's configuration comes from docs/reference/etcd.md. Its default timeouts make each scenario wait most
of the time, so the scenarios run side by side, each with servers of its own.
"""

import argparse
import concurrent.futures
import contextlib
import sys
import time
import traceback

from nodes import install
from scenarios import SCENARIOS


def run(name: str, patroni: list[str], is_control: bool) -> bool:
    start = time.monotonic()
    try:
        with contextlib.ExitStack() as stack:
            for step in SCENARIOS[name](stack, patroni, is_control):
                print(f"ok {time.monotonic() - start:4.0f} s  {name}: {step}", flush=True)
    except Exception:  # noqa: BLE001 - The other scenarios continue.
        print(f"FAILED {name}\n{traceback.format_exc()}", flush=True)
        return False
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/system/etcd/run patroni", description=__doc__)
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="run only this scenario")
    parser.add_argument("--control", action="store_true", help="use etcd instead of Tenure")
    options = parser.parse_args()
    names = options.only or [name for name in SCENARIOS if name != "tokens" or not options.control]
    with contextlib.ExitStack() as stack:
        patroni = install(stack)
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            passed = list(pool.map(lambda name: run(name, patroni, options.control), names))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
