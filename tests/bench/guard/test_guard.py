"""`tenure-bench guard` finds a slower binary by its instruction counts, and only that.

It needs valgrind, and an optimized TENURE_BIN: under callgrind, a debug build spends all its time
on timers.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest
from rig import TENURE_BIN, run

BENCH = Path(TENURE_BIN).with_name("tenure-bench")
# The hybrid key exchange and P-256 keys take 3.1 million. P-384 costs more, and a comparison of two
# binaries misses that if both were built with the same libraries.
HANDSHAKE_INSTRUCTIONS_MAX = 3_500_000


def guard(*words: str | Path) -> int:
    command = (BENCH, "guard", "--only", "instructions", TENURE_BIN, *words)
    return subprocess.call(command, env=os.environ | {"REAL_TENURE": TENURE_BIN})


def test_same_binary_passes_and_its_handshakes_are_cheap(tmp_path: Path) -> None:
    file = tmp_path / "report.json"
    assert guard(TENURE_BIN, "--json", file) == 0
    results = json.loads(file.read_text())["results"]
    counts = {result["workload"]: result["new"] for result in results}
    assert max(counts["handshake"], counts["tls_handshake"]) < HANDSHAKE_INSTRUCTIONS_MAX, counts


def test_slower_binary_fails(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    library, source = tmp_path / "slow_sync.so", Path(__file__).with_name("slow_sync.c")
    run("cc", "-std=c23", "-Wall", "-Wextra", "-shared", "-fPIC", "-o", library, source)
    monkeypatch.setenv("SLOW_SYNC", str(library))
    file = tmp_path / "report.json"
    assert guard(Path(__file__).with_name("slower"), "--json", file) == 1
    assert "\nslower: extend instructions_per_op" in f"\n{capfd.readouterr().out}"
    report = json.loads(file.read_text())
    extend = report["results"][0]
    assert (extend["workload"], extend["verdict"], report["passed"]) == ("extend", "slower", False)
