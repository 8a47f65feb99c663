"""Installs Helm and Kubernetes, and builds the image that the pods run."""

import os
import shutil

import pytest
from rig import ROOT, TENURE_BIN, run

from ..install.prepare import ISOLATED, install_from_conda

CACHE = ROOT / "target/kubernetes"
PACKAGES = "kubernetes-server=1.34.3 kubernetes-client=1.34.3"


def install_helm() -> None:
    install_from_conda(CACHE / "helm", "kubernetes-helm=4.2.0")


def prepare() -> None:
    install_from_conda(CACHE / "tools", PACKAGES)
    folder = str(CACHE / "image")
    shutil.rmtree(folder, ignore_errors=True)
    run(ROOT / "deploy/container/build", TENURE_BIN, env={"OUT": folder, "COMPRESSION": "1"})
    # If the tests of ../install run too, their release has the same image.
    os.environ.setdefault("RELEASE_FOLDER", folder)


WITH_HELM = pytest.mark.prepare(call=install_helm)
WITH_KUBERNETES = [*ISOLATED, pytest.mark.packaging, WITH_HELM, pytest.mark.prepare(call=prepare)]
