"""Records a release's flags, its names, and its responses to the requests in *.txt.

    TENURE_BIN=.../tenure PYTHONPATH=..:../support python -m released.record programs/RELEASE

Record only the released version, in its own checkout, because later versions must match it.
"""

import asyncio
import contextlib
import json
import pathlib
import sys

from rig import (
    new_folder,
)

from . import surface
from .exchanges import INDENT, play
from .member import start_member


async def record(path: pathlib.Path) -> None:
    text = "".join(
        line + "\n" for line in path.read_text().splitlines() if not line.startswith(INDENT)
    )
    answered = []
    with contextlib.ExitStack() as stack:
        folder = new_folder(stack)
        member = start_member(stack, folder, ["--dev", "--juju", "--data", "data"])
        async for step, received in play(member, text, recording=True):
            answered.append(
                (
                    step.request,
                    [INDENT + json.dumps(answer, ensure_ascii=False) for answer in received],
                )
            )
    written = []
    for line in text.splitlines():
        written.append(line)
        if answered and answered[0][0] == line:
            written += answered.pop(0)[1]
    path.write_text("\n".join(written) + "\n")


def main(release: pathlib.Path) -> None:
    for path in release.glob("*.txt"):
        asyncio.run(record(path))
    for name, lists in (("flags", surface.all_flags()), ("names", surface.names())):
        (release / f"{name}.json").write_text(json.dumps(lists, indent=1) + "\n")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
