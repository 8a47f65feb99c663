"""The rig's members and commands, for a TENURE_BIN or data of any format version."""

import contextlib
import functools
import pathlib
import subprocess

from rig import Member, attempt_tenure, run_tenure


@functools.cache
def has_etcd_port() -> bool:
    """Programs before format version 7 have none."""
    return "--etcd-listen" in run_tenure("serve", "--help")


def start_member(
    stack: contextlib.ExitStack, folder: pathlib.Path, flags: list[str], token: str | None = None
) -> Member:
    member = Member(stack, folder, flags, token=token)
    # With the rig's option, `wait_until_serving` would wait for keys, which older data cannot have.
    if has_etcd_port():
        member.flags.append(f"--etcd-listen={member.etcd_address}")
    return member.start()


def attempt_command(member: Member, *words: str) -> subprocess.CompletedProcess[str]:
    access = {"TENURE_ENDPOINTS": member.address}
    if member.token is not None:
        access["TENURE_TOKEN"] = member.token
    return attempt_tenure(*words, cwd=member.folder, env=access)
