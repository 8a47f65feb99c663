"""Schemathesis generates requests from docs/openapi.json, and checks each response against it.

SCHEMATHESIS_OPTIONS can have options for `schemathesis run`, such as `--seed 7 --max-examples 200`.
"""

import contextlib
import hashlib
import os
import secrets
import shlex
import subprocess
import sys
from pathlib import Path

from rig import ROOT, Member, new_folder, reserve_address

HERE = Path(__file__).resolve().parent


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return crc ^ 0xFFFFFFFF


def configure(folder: Path, token_id: str) -> str:
    """Writes tenure.toml, and returns the operator's token."""
    secret = secrets.token_bytes(32)
    (folder / "tenure.toml").write_text(
        'data = "data"\n'
        f'auth.first_token = "{token_id}-{hashlib.sha256(secret).hexdigest()}-admin"\n'
    )
    body = f"{token_id}-{secret.hex()}"
    return f"tenure-token-{body}-{crc32c(body.encode()):08x}"


def test_responses_match_the_document(stack: contextlib.ExitStack) -> None:
    folder = new_folder(stack, in_memory=True)
    token_id = secrets.token_hex(8)
    token = configure(folder, token_id)
    member = Member(stack, folder, ["--config=tenure.toml"], token=token, first_start=True)
    member.start().wait_until_serving()
    hooks = {
        "PYTHONPATH": str(HERE),
        "SCHEMATHESIS_HOOKS": "hooks",
        # This port refuses connections.
        "PEER_ADDRESS": reserve_address(stack),
        "OWN_TOKEN_ID": token_id,
    }
    command = [
        str(Path(sys.executable).with_name("schemathesis")),
        f"--config-file={HERE / 'schemathesis.toml'}",
        "run",
        str(ROOT / "docs/openapi.json"),
        f"--url={member.url}",
        "--checks=all",
        f"--header=Authorization: Bearer {member.token}",
        f"--header=Tenure-Cluster: {member.ask('/v1/hello')['cluster']}",
        *shlex.split(os.environ.get("SCHEMATHESIS_OPTIONS", "")),
    ]
    code = subprocess.call(command, cwd=folder, env=os.environ | hooks)
    log = member.log.read_text()
    assert "panicked" not in log, log
    # 503 passes the checks, so make sure that the server still serves.
    assert member.http("GET", "/v1/count")[0] == 200, log
    assert code == 0
