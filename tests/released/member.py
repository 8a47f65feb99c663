"""The rig's members and commands, as the stored data needs them."""

import contextlib
import pathlib
import subprocess

from rig import Member, attempt_tenure


def start_member(
    stack: contextlib.ExitStack, folder: pathlib.Path, flags: list[str], token: str | None = None
) -> Member:
    return Member(stack, folder, flags, token=token, etcd=True).start()


def attempt_command(member: Member, *words: str) -> subprocess.CompletedProcess[str]:
    access = {"TENURE_ENDPOINTS": member.address}
    if member.token is not None:
        access["TENURE_CREDENTIAL"] = member.token
    return attempt_tenure(*words, cwd=member.folder, env=access)
