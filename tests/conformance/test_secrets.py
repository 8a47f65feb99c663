"""Tests that no client prints a file's content that was given in place of its path."""

import base64
import contextlib
import json
import re
from collections.abc import Callable, Iterator

import pytest
from rig import Tenure
from rig.overlap import overlap

from .case import start_case
from .drivers import DRIVERS, Driver

ENCODINGS: dict[str, Callable[[bytes], bytes]] = {
    "plain": bytes,
    "base64": base64.b64encode,
    "url-safe": lambda content: base64.urlsafe_b64encode(content).rstrip(b"="),
    "wrapped": base64.encodebytes,
}
#: Each case starts a driver, so CI tries only this encoding of each variable.
VARIABLES = {
    "TENURE_ACCESS_FILE": "base64",
    "TENURE_TOKEN_FILE": "url-safe",
    "TENURE_KEY": "wrapped",
    "TENURE_CERT": "plain",
    "TENURE_CA": "base64",
}
CASES = [
    pytest.param(variable, encoding, marks=[] if encoding == in_ci else [pytest.mark.slow])
    for variable, in_ci in VARIABLES.items()
    for encoding in ENCODINGS
]
#: A message must not have this many consecutive characters of the content.
QUOTE_LENGTH = 24


@pytest.fixture(scope="module")
def tenure() -> Iterator[Tenure]:
    with contextlib.ExitStack() as stack:
        yield Tenure(stack, secure=True)


@overlap(2)
@pytest.mark.parametrize(("variable", "encoding"), CASES)
@pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])
async def test_content_in_place_of_a_path(
    driver: Driver, tenure: Tenure, variable: str, encoding: str
) -> None:
    async with start_case(driver) as case:
        files = {"TENURE_CA": tenure.ca}
        if variable == "TENURE_ACCESS_FILE":
            token = tenure.token_file.read_text().strip()
            files[variable] = case.folder / "access.json"
            files[variable].write_text(
                json.dumps({"endpoints": [tenure.endpoints], "token": token})
            )
        elif variable == "TENURE_TOKEN_FILE":
            files[variable] = tenure.token_file
        else:
            files |= {"TENURE_CERT": tenure.certificate, "TENURE_KEY": tenure.key}
        content = ENCODINGS[encoding](files[variable].read_bytes()).decode()
        variables = {name: str(file) for name, file in files.items()} | {variable: content}
        with contextlib.suppress(EOFError):
            client = await case.new_client(tenure.endpoints, **variables)
            assert "error" in await client.ask()
        output = "\n".join(case.log)
        for start in range(len(content) - QUOTE_LENGTH):
            assert content[start : start + QUOTE_LENGTH] not in output
        assert re.search("(a|file's) path", output), (
            "the error does not say that a path is expected"
        )
