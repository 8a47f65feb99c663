"""What tests/pytest promises to each suite. Each test runs a small suite of its own."""

import os
import subprocess
import textwrap
from pathlib import Path

import pytest
from rig import ROOT


def run_suite(folder: Path, source: str, *arguments: str, **variables: str) -> int:
    imports = "import os, pathlib, pytest, rig\n"
    (folder / "test_inner.py").write_text(imports + textwrap.dedent(source))
    command = [f"{ROOT}/tests/pytest", "test_inner.py", *arguments]
    return subprocess.call(command, cwd=folder, env=os.environ | variables)


@pytest.mark.parametrize("workers", ["-n0", "-n1"])
def test_settings_of_the_shell_reach_no_test(tmp_path: Path, workers: str) -> None:
    source = """
        def test(stack):
            [member] = rig.Tenure(stack).members
            of_member = pathlib.Path(f"/proc/{member.pid}/environ").read_text()
            for seen in (str(os.environ), rig.run("env"), of_member):
                assert (seen.count("from-the-shell"), seen.count("other-value")) == (0, 1)
    """
    names = ["TENURE_NAMESPACE", "TENURE_TOKEN", "ETCDCTL_USER", "PGUSER", "no_proxy", "NO_PROXY"]
    variables = dict.fromkeys(names, "from-the-shell")
    assert run_suite(tmp_path, source, workers, OTHER="other-value", **variables) == 0


def test_skip_is_recorded_once(tmp_path: Path) -> None:
    record = tmp_path / "skipped"
    source = "def test(): pytest.skip('no program')"
    assert run_suite(tmp_path, source, "-n1", TENURE_SKIPPED=str(record)) == 0
    [line] = record.read_text().splitlines()
    assert line.endswith("::test: no program")


def test_empty_selection_prepares_nothing(tmp_path: Path) -> None:
    source = """
        @pytest.mark.exclusive
        @pytest.mark.prepare(call=pathlib.Path("prepared").touch)
        def test(): pass
    """
    assert run_suite(tmp_path, source, "-m", "not slow") == pytest.ExitCode.NO_TESTS_COLLECTED
    assert not (tmp_path / "prepared").exists()


@pytest.mark.parametrize(
    ("marker", "body"), [("prepare(call=lambda: 1 / 0)", "pass"), ("workers(2)", "1 / 0")]
)
def test_failure_counts_and_hides_no_other_test(tmp_path: Path, marker: str, body: str) -> None:
    source = f"""
        @pytest.mark.{marker}
        def test_first(): {body}
        def test_second(): pathlib.Path("ran").touch()
    """
    assert run_suite(tmp_path, source) == pytest.ExitCode.TESTS_FAILED
    assert (tmp_path / "ran").exists()


def test_failed_import_is_no_empty_selection(tmp_path: Path) -> None:
    assert run_suite(tmp_path, "1 / 0") == pytest.ExitCode.TESTS_FAILED


def test_starts_wait_for_other_processes(tmp_path: Path) -> None:
    source = """
        import asyncio, subprocess, sys, threading

        async def start(limit, seconds):
            async with limit(seconds), rig.Starting():
                pass

        def test():
            hold = "import rig\\nwith rig.Starting(): print(flush=True); input()"
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            with subprocess.Popen([sys.executable, "-c", hold], **pipes) as other, rig.Starting():
                other.stdout.readline()
                with pytest.raises(TimeoutError):
                    asyncio.run(start(asyncio.timeout, 0.5))
                # The cancelled start gets the free slot first, and must not keep it.
                threading.Timer(2, other.kill).start()
                asyncio.run(start(rig.time_limit, 1))
    """
    assert run_suite(tmp_path, source, XDG_CACHE_HOME=str(tmp_path)) == 0
