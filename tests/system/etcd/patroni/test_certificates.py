"""Patroni with the certificates of a site's own CA, which have only a common name."""

import contextlib
import os
import shutil
import ssl
from pathlib import Path
from typing import Any

import pytest
import yaml
from rig import Tenure, new_folder, request, run
from rig.postgres import USER

from . import page
from .nodes import Node
from .pairs import Pair, SecureTenure
from .test_patroni import switch_over
from .writers import check_no_demotion

pytestmark = [pytest.mark.slow, pytest.mark.workers(4)]

HEADING = "Patroni with certificates"


def issue(folder: Path, name: str, ca: Path | None = None) -> Path:
    """Writes NAME.crt and NAME.key. Without `ca`, the certificate is a CA."""
    certificate = folder / f"{name}.crt"
    run(
        *("openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "rsa:2048", "-noenc"),
        *("-subj", f"/CN={name}", "-out", certificate, "-keyout", folder / f"{name}.key"),
        *("-addext", f"basicConstraints=CA:{'false' if ca else 'true'}"),
        *(("-CA", ca, "-CAkey", ca.with_suffix(".key")) if ca else ()),
    )
    return certificate


class CertifiedPair(Pair):
    """The nodes have no token."""

    def __init__(self, stack: contextlib.ExitStack, store: Tenure, site_ca: Path) -> None:
        self._site_ca = site_ca
        self._server_ca = store.ca
        self._headers = {"authorization": store.new_token("test", "app-admin", "patroni")}
        super().__init__(stack, store)

    def post(self, path: str, body: Any) -> Any:
        """The test's token finds Patroni's keys only if they are in the binding's namespace."""
        leader = self.store.leader()
        status, response = request(
            leader.etcd_address, "POST", path, body, headers=self._headers, tls=leader.tls
        )
        return response if status == 200 else None

    def configure(self, node: Node, token_name: str, namespace: str = page.KEYSPACE) -> None:
        issue(node.folder, "patroni", self._site_ca)
        os.chown(node.folder / "patroni.key", USER or -1, -1)
        ca = shutil.copyfile(self._server_ca, node.folder / "client.crt")
        hosts = ",".join(member.etcd_address for member in self.store.members)
        settings = page.configuration(hosts, str(ca), "unused")
        del settings["etcd3"]["username"], settings["etcd3"]["password"]
        files = page.fill(page.blocks(HEADING)[1], {"/etc/patroni": str(node.folder)})
        settings["etcd3"] |= yaml.safe_load(files)
        node.configure(settings)


def read_status(store: Tenure, certificate: Path) -> int:
    tls = ssl.create_default_context(cafile=store.ca)
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    tls.load_cert_chain(certificate, certificate.with_suffix(".key"))
    return request(store.leader().etcd_address, "POST", "/v3/kv/range", {"key": "AA=="}, tls=tls)[0]


def test_common_name_suffices(stack: contextlib.ExitStack) -> None:
    site = new_folder(stack)
    ca = issue(site, "site-ca")
    store = SecureTenure(stack)
    binding = page.fill(page.blocks(HEADING)[0], {"/etc/tenure": str(site)})
    store.kill()
    for member in store.members:
        with (store.folder / f"{member.number}/tenure.toml").open("a") as file:
            file.write(f"\n{binding}")
    store.start()

    other = new_folder(stack)
    assert read_status(store, issue(site, "patroni", ca)) == 200
    assert read_status(store, issue(site, "unbound", ca)) == 400, "etcd's `user name is empty`"
    assert read_status(store, issue(other, "patroni", issue(other, "site-ca"))) == 0
    print("refusal of another name, and of another CA")

    pair = CertifiedPair(stack, store, ca)
    switch_over(pair)
    print("bootstrap and switchover")

    writer = pair.writers[pair.primary]
    period = writer.wait_for_write()
    store.leader().kill()
    pair.wait_for_keep_alive()
    check_no_demotion(writer, period)
    print("no demotion after a kill of the store's leader")

    pair.primary.crash()
    pair.writers[pair.replica].wait_for_write()
    pair.check_one_primary()
    print("failover after a crash of the primary")
