"""Runs the example for jetcd in docs/reference/etcd.md."""

import contextlib
from pathlib import Path

import pytest
from rig import Tenure, run

from ..patroni.page import blocks, fill
from .programs import HERE, JVM

PROGRAM = """
import io.etcd.jetcd.*;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;

class Example {
  public static void main(String[] arguments) throws Exception {
    EXAMPLE
    long lease = client.getLeaseClient().grant(600).get().getID();
    client.getLockClient().lock(ByteSequence.from("a", StandardCharsets.UTF_8), lease).get();
    System.out.printf("etcd/%016x", lease);
    System.exit(0);
  }
}
"""


def build() -> None:
    run(HERE / "tools", "java")


@pytest.mark.slow
@pytest.mark.prepare(call=build)
def test_example_locks_in_its_keyspace(stack: contextlib.ExitStack, tmp_path: Path) -> None:
    cluster = Tenure(stack, 3, etcd=True, secure=True)
    values = {"client.crt": str(cluster.ca)}
    for host, member in zip("abc", cluster.members, strict=True):
        values[f"https://{host}.example:2379"] = member.etcd_url
    [example] = blocks("jetcd")
    (tmp_path / "Example.java").write_text(PROGRAM.replace("EXAMPLE", fill(example, values)))

    def lock_with_token_of(namespace: str) -> str:
        token = cluster.new_token(namespace, "app-admin", namespace)
        (tmp_path / "billing-etcd.token").write_text(f"{token}\n")
        return run("timeout", "300", *JVM, "Example.java", cwd=tmp_path)

    lease = lock_with_token_of("billing")
    assert lease in cluster.operate("list", "--namespace=billing")
    with pytest.raises(AssertionError, match="PERMISSION_DENIED"):
        lock_with_token_of("shipping")
