"""The code for macOS. The feature `portable` selects it on Linux."""

import contextlib
import os
import re
import shutil
from pathlib import Path

import pytest
from rig import ROOT, Process, Tenure, new_folder, run

from .support import CACHE, attempt, output

PORTABLE = CACHE / "portable/tenure"


def build_portable() -> None:
    built = run(ROOT / "deploy/compile", "x86_64-linux", "dev", "--features=portable")
    PORTABLE.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(built.strip(), PORTABLE)


pytestmark = [pytest.mark.packaging, pytest.mark.prepare(call=build_portable)]


@pytest.mark.namespaces
def test_development_cluster_grants_leases(stack: contextlib.ExitStack) -> None:
    cluster = Process(stack, new_folder(stack) / "cluster.log")
    cluster.spawn([PORTABLE, "dev-cluster"])
    stack.callback(cluster.stop)
    cluster.wait_until(lambda text: "TENURE_ENDPOINTS=" in text)
    found = re.search(r"TENURE_ENDPOINTS=(\S+)", cluster.log.read_text())
    assert found
    claim = (PORTABLE, "claim", "job", f"--endpoints={found[1]}")
    output(attempt(*claim))
    assert f'another holder, "{os.uname().nodename}:' in attempt(*claim).stderr


def test_production_member_warns(stack: contextlib.ExitStack) -> None:
    member = Tenure(stack, secure=True, program=[str(PORTABLE)]).leader()
    assert "run production members on Linux" in member.log.read_text()
    assert "nofile" not in member.log.read_text()


def test_run_and_load_tools_refuse(tmp_path: Path) -> None:
    job = ("run", "--ttl=5s", "job", "--", "touch", tmp_path / "ran")
    for words, reason in (job, "outlive the lease"), (("claimer",), "need Linux"):
        refused = attempt(PORTABLE, *words)
        assert refused.returncode == 2
        assert reason in refused.stderr
    assert not (tmp_path / "ran").exists()
