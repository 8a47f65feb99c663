"""The packages' programs for other platforms: emulated, in an empty root, or only inspected."""

import contextlib
import re
import shutil
from pathlib import Path

import pytest
from rig import ROOT, Member, Tenure, new_folder, run, until

from ..install.support import attempt, released_for_all

pytestmark = pytest.mark.slow

#: Its loader hangs with the libraries of `libc6:arm64`, which it would otherwise prefer.
ARM = "/usr/aarch64-linux-gnu"
#: This processor has only the instructions of Armv8.0.
QEMU = ("qemu-aarch64", "-cpu", "cortex-a53", "-L", ARM, "-E", f"LD_LIBRARY_PATH={ARM}/lib")


def unpack(stack: contextlib.ExitStack, platform: str) -> str:
    folder = new_folder(stack)
    archive = released_for_all(f"tenure-*-{platform}.tar.gz")
    run("tar", "--extract", "--strip-components=1", "--file", archive, "--directory", folder)
    return f"{folder}/bin/tenure"


@pytest.fixture(params=["deb", "static"])
def arm(stack: contextlib.ExitStack, request: pytest.FixtureRequest) -> tuple[str, ...]:
    if request.param == "static":
        return (*QEMU, unpack(stack, "aarch64-linux-static"))
    folder = new_folder(stack)
    run("dpkg-deb", "--extract", released_for_all("tenure_*_arm64.deb"), folder)
    return (*QEMU, f"{folder}/usr/bin/tenure")


def test_arm_client_takes_a_lease(stack: contextlib.ExitStack, arm: tuple[str, ...]) -> None:
    member = Tenure(stack).leader()
    token = run(*arm, "claim", "job", "--ttl=1h", f"--endpoints={member.address}").split()[0]
    assert member.ask("/v1/leases/default/job")["held"]["token"] == token


def test_arm_member_follows_and_leads_x86_members(
    stack: contextlib.ExitStack, arm: tuple[str, ...]
) -> None:
    cluster = Tenure(stack, 3, secure=True, program=[unpack(stack, "x86_64-linux")])
    emulated = cluster.follower()
    emulated.program = arm
    emulated.restart()

    def claim(name: str) -> object:
        request = {"name": name, "holder": "me", "instance": "1", "seq": "1", "ttl_ms": 3_600_000}
        return emulated.ask("/v1/claim", request)["token"]

    tokens = {"as-follower": claim("as-follower")}
    if not emulated.is_leader():
        cluster.operate("members", "transfer-leadership", str(emulated.number))
    until("the emulated member to lead", emulated.is_leader)
    tokens["as-leader"] = claim("as-leader")
    emulated.kill()
    for name, token in tokens.items():
        assert cluster.leader().ask(f"/v1/leases/default/{name}")["held"]["token"] == token


@pytest.mark.parametrize("arm", ["deb"], indirect=True)
def test_arm_program_opens_the_data_of_every_release(
    stack: contextlib.ExitStack, arm: tuple[str, ...]
) -> None:
    wrapper = new_folder(stack) / "tenure"
    wrapper.write_text(f'#!/bin/sh\nexec {" ".join(arm)} "$@"\n')
    wrapper.chmod(0o755)
    tests = ROOT / "tests/released/test_data.py"
    selection = ("-k", "folder_opens or schema_opens or is_restored")
    run(ROOT / "tests/pytest", tests, *selection, env={"TENURE_BIN": str(wrapper)})


@pytest.mark.parametrize("platform", ["x86_64-linux", "aarch64-linux"])
def test_program_needs_only_glibc_2_17(stack: contextlib.ExitStack, platform: str) -> None:
    needs = run("readelf", "--version-info", "--dynamic", "--wide", unpack(stack, platform))
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs))) <= 17
    libraries = set(re.findall(r"Shared library: \[(\w+)", needs))
    assert {"libc"} <= libraries <= {"ld", "libc", "libdl", "libm", "libpthread"}


@pytest.mark.root
def test_static_program_serves_and_runs_in_an_empty_root(stack: contextlib.ExitStack) -> None:
    root = new_folder(stack)
    shutil.copy(unpack(stack, "x86_64-linux-static"), root)
    jailed = ("chroot", str(root), "/tenure")
    member = Member(stack, new_folder(stack), ["--dev"], program=jailed)
    member.restart()
    job = [*jailed, "run", "job", f"--endpoints={member.address}", "--holder=me"]
    job += ["--", "/tenure", "get", "job"]
    refused = attempt(*job)
    assert (refused.returncode, refused.stdout) == (3, "")
    assert "mount /proc" in refused.stderr

    (root / "proc").mkdir()
    assert "\tme\t" in run("unshare", f"--mount-proc={root}/proc", *job)


def test_static_program_runs_a_script_without_an_interpreter_line(
    stack: contextlib.ExitStack, tmp_path: Path
) -> None:
    script = tmp_path / "script"
    script.write_text('echo "$TENURE_LEASE:$1"\n')
    script.chmod(0o755)
    job = (unpack(stack, "x86_64-linux-static"), "run", f"--endpoints={Tenure(stack).endpoints}")
    assert run(*job, "job", "--", script, "a b") == "job:a b\n"
