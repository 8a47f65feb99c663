"""Records the responses of TENURE_BIN in programs/*.txt.

Record only the released version, because later versions must match its responses.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import pathlib
import sys
import tempfile

from exchanges import INDENT, play
from member import Member


async def record(path: pathlib.Path) -> None:
    text = "".join(
        line + "\n" for line in path.read_text().splitlines() if not line.startswith(INDENT)
    )
    answered = []
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        member = Member(stack, folder, ["--dev", "--juju", "--data", "data"])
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


if __name__ == "__main__":
    for name in sys.argv[1:]:
        asyncio.run(record(pathlib.Path(name)))
