"""A token without a namespace must state its keyspace."""

import base64
import contextlib
import subprocess

from rig import Tenure, request

from .clusters import install_etcd

KEY = base64.b64encode(b"leader").decode()


def test_operator_gets_no_keyspace_by_default(stack: contextlib.ExitStack) -> None:
    install_etcd()
    cluster = Tenure(stack, etcd=True, secure=True)
    [member] = cluster.members
    operator = cluster.token_file.read_text().strip()

    def etcdctl(user: str, token: str, *words: str) -> subprocess.CompletedProcess[str]:
        access = [f"--endpoints={member.etcd_url}", f"--cacert={cluster.ca}"]
        command = ["etcdctl", *access, f"--user={user}:{token}", "--dial-timeout=30s", *words]
        return subprocess.run(command, capture_output=True, encoding="utf-8", check=False)

    for keyspace in ("patroni", "etcd"):
        token = cluster.new_token(keyspace, "app-admin", keyspace)
        assert etcdctl("root", token, "put", "leader", keyspace).returncode == 0
        found = etcdctl(f"keyspace={keyspace}", operator, "get", "--print-value-only", "leader")
        assert found.stdout == f"{keyspace}\n", found

    refused = etcdctl("root", operator, "get", "leader")
    assert refused.returncode != 0
    assert "keyspace=NAME" in refused.stderr
    assert "unexpanded" in etcdctl("keyspace=${STAGE}", operator, "get", "leader").stderr
    status, answer = request(
        member.etcd_address,
        "POST",
        "/v3/kv/range",
        {"key": KEY},
        headers={"authorization": operator},
        tls=member.tls,
    )
    assert (status, "keyspace=NAME" in answer["message"]) == (401, True)
