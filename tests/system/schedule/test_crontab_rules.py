"""Each line of an awkward file starts its shell as under Debian's real cron."""

import contextlib
import json
import sys
from datetime import UTC, datetime

import pytest
from rig import Tenure, until

from .cron import LEAD, start_daemon, unpack_cron, write_files
from .crontab import Crontabs
from .nightly import Nightly

pytestmark = [pytest.mark.slow, pytest.mark.namespaces, pytest.mark.prepare(call=unpack_cron)]

#: The file's shell. It only records how it was started.
RECORDER = f"""#!{sys.executable} -I
import json, os, sys
variables = {{name: value for name, value in os.environ.items() if name[:-1] == "V"}}
with open("by-tenure" if "TENURE_TOKEN" in os.environ else "by-cron", "a") as file:
    file.write(json.dumps([sys.argv, sys.stdin.read(), os.getcwd(), variables], sort_keys=True) + "\\n")
"""
#: Each command follows a variable.
LINES = [
    ("V1=$HOME ~ `x`", r"date +\%F \n  # comment  "),
    ("  V2 =  a b  ", r"mail%Joe,%%100\% \x%"),
    ("V3=' a '", r"echo \\ \\\% a\\%b\\%c\\"),
    ('V4=""', "cat%"),
    ("V7=\"'a' \"", "two pairs"),
    ("V5=a # b", "\tA=1  b\t'ü'"),
    ('V1=a="b"\'', "trailing \\"),
    ('"V6" = "a\'b"', "cat%\\"),
]


def test_shell_gets_the_same_arguments_input_folder_and_variables(
    stack: contextlib.ExitStack,
) -> None:
    due = datetime.now(UTC).replace(second=0)
    fleet = Crontabs(Nightly(stack, Tenure(stack), now=due))
    folder = fleet.job.folder
    (folder / "recorder").write_text(RECORDER)
    (folder / "recorder").chmod(0o755)
    lines = [
        f"{variable}\n{fleet.due(f'job{n}', command)}"
        for n, (variable, command) in enumerate(LINES)
    ]
    log = folder / "cron.log"
    write_files(folder / "host", lines, {"SHELL": f"{folder}/recorder", "HOME": str(folder)}, log)
    start_daemon(stack, folder / "host", due - LEAD, log)
    fleet.start((folder / "host/crontab").read_text())

    def starts(file: str) -> list[object]:
        until(f"all lines to start {file}", lambda: len(fleet.job.lines(file)) == len(LINES))
        return [json.loads(line) for line in sorted(fleet.job.lines(file))]

    assert starts("by-tenure") == starts("by-cron")
