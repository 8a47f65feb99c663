"""Stands in for cert-manager, of which no build is available to the tests."""

import base64
from pathlib import Path

from ..install.kubelet import issue
from .control_plane import NAMESPACE, ControlPlane

GROUP = "cert-manager.io"


class CertManager:
    def __init__(self, api: ControlPlane, folder: Path) -> None:
        self.api, self.folder = api, folder
        # The generation of each Certificate that has been issued. Clearing it renews them all.
        self.issued: dict[str, int] = {}
        self.is_running = True
        folder.mkdir()

    def stop(self) -> None:
        """A namespace that is being deleted refuses new Secrets."""
        self.is_running = False

    def step(self) -> None:
        """Issues each new or changed Certificate whose issuer has its CA."""
        if not self.is_running:
            return
        issuers = {it["metadata"]["name"]: it["spec"] for it in self.api.items("issuers", GROUP)}
        for certificate in self.api.items("certificates", GROUP):
            request, generation = certificate["spec"], certificate["metadata"]["generation"]
            name, issuer = request["secretName"], issuers.get(request["issuerRef"]["name"])
            # Helm creates the objects one at a time, in no useful order.
            if issuer is None:
                continue
            ca = (
                None
                if "selfSigned" in issuer
                else self.folder / f"{issuer['ca']['secretName']}.crt"
            )
            if self.issued.get(name) == generation or (ca and not ca.exists()):
                continue
            files = issue(request, self.folder / f"{name}.key", ca)
            data = {key: base64.b64encode(value).decode() for key, value in files.items()}
            secret = {"metadata": {"name": name}, "type": "kubernetes.io/tls", "data": data}
            try:
                self.api.call("PATCH", f"{NAMESPACE}/secrets/{name}", secret)
            except KeyError:
                self.api.call("POST", f"{NAMESPACE}/secrets", secret)
            self.issued[name] = generation
