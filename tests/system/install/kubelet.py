"""Runs Pod manifests, each as a container of the released image in its own network namespace.

The arguments, variables, volumes, ports and probes all come from the manifest. The caller supplies
the Secrets, the ConfigMaps and the DNS names. tests/system/kubernetes uses this with a real control plane.
"""

import itertools
import os
import re
import ssl
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml
from rig import until

from .container import Container, Image
from .support import run

Manifest = dict[str, Any]
Files = dict[str, bytes]
Reader = Callable[[str, str], Files]
"""Returns the data of a "secret" or "configMap" by its name. Raises KeyError if it is missing."""


def render(folder: Path) -> list[Manifest]:
    return list(
        yaml.safe_load_all(run("env", "KUBECONFIG=/dev/null", "kubectl", "kustomize", folder))
    )


def find(manifests: list[Manifest], kind: str, name: str = "tenure") -> Manifest:
    (found,) = (it for it in manifests if (it["kind"], it["metadata"]["name"]) == (kind, name))
    return found


def expand(text: str, env: dict[str, str]) -> str:
    """Replaces each $(NAME). An unknown name stays, as in Kubernetes."""
    return re.sub(r"\$\((\w+)\)", lambda found: env.get(found[1], found[0]), text)


class Kubelet:
    def __init__(self, folder: Path, read: Reader) -> None:
        self.folder, self.read = folder, read
        self.image = Image(folder)
        self.pods: dict[str, Container] = {}
        self.specs: dict[str, Manifest] = {}
        self.addresses: dict[str, str] = {}
        self.numbers = itertools.count(2)
        self.hosts = folder / "hosts"
        self.publish({})
        # The tests have their own mount and network namespaces.
        run("mount", "--bind", self.hosts, "/etc/hosts")
        run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", "10.0.0.1/24", "dev", "pods")

    def close(self) -> None:
        for pod in list(self.pods):
            self.delete(pod)
        run("ip", "link", "delete", "pods")
        run("umount", "/etc/hosts")

    def publish(self, names: dict[str, str]) -> None:
        """Makes these the only DNS names, for the pods and for the tests."""
        text = "127.0.0.1 localhost\n" + "".join(f"{ip} {name}\n" for name, ip in names.items())
        if not self.hosts.exists() or self.hosts.read_text() != text:
            self.hosts.write_text(text)

    def start(self, pod: str, spec: Manifest) -> Container:
        """Raises KeyError, and starts nothing, while a Secret or one of its keys is missing."""
        (container,) = spec["containers"]
        assert container["image"].endswith(f":{self.image.tag}")
        assert spec["securityContext"]["runAsUser"] == self.image.process["user"]["uid"]
        assert not spec["enableServiceLinks"]
        self.specs[pod] = spec
        self.update_volumes(pod)
        self.connect(pod)
        env = self.variables(pod)
        volumes = {it["name"]: it for it in spec["volumes"]}
        mounts = {"/etc/hosts": self.hosts}
        for mount in container["volumeMounts"]:
            source = self.volume(pod, volumes[mount["name"]])
            source /= expand(mount.get("subPathExpr", ""), env)
            assert source.exists(), f"{pod} mounts {source}, which is missing"
            mounts[mount["mountPath"]] = source
            target = self.image.root / mount["mountPath"].lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
        args = [expand(word, env) for word in container["args"]]
        # A kubelet always mounts these kinds of volumes read-only.
        read_only = tuple(
            mount["mountPath"]
            for mount in container["volumeMounts"]
            if volumes[mount["name"]].keys() & {"configMap", "projected", "secret"}
        )
        self.pods[pod] = Container(self.image, args, mounts, env, pod, read_only)
        return self.pods[pod]

    def delete(self, pod: str) -> None:
        self.pods.pop(pod).kill()
        run("ip", "-netns", pod, "link", "delete", "eth0")
        run("ip", "netns", "delete", pod)

    def connect(self, pod: str) -> None:
        """Gives the pod a new address, as every new pod gets."""
        number = next(self.numbers)
        self.addresses[pod] = f"10.0.0.{number}"
        run("ip", "netns", "add", pod)
        link = f"ip link add pod{number} up master pods type veth peer name eth0 netns {pod}"
        run(*link.split())
        for step in (
            f"address add {self.addresses[pod]}/24 dev eth0",
            "link set eth0 up",
            "link set lo up",
        ):
            run("ip", "-netns", pod, *step.split())

    def variables(self, pod: str) -> dict[str, str]:
        fields = {"metadata.name": pod, "status.podIP": self.addresses[pod]}
        env: dict[str, str] = {}
        for variable in self.specs[pod]["containers"][0]["env"]:
            source = variable.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                value = self.read("secret", secret["name"])[secret["key"]].decode()
            elif field := source.get("fieldRef"):
                value = fields[field["fieldPath"]]
            else:
                value = expand(variable["value"], env)
            env[variable["name"]] = value
        return env

    def volume(self, pod: str, volume: Manifest) -> Path:
        """A claim's folder has the claim's name, and outlives the pod."""
        claim = volume.get("persistentVolumeClaim")
        return self.folder / (claim["claimName"] if claim else f"{volume['name']}-{pod}")

    def update_volumes(self, pod: str) -> None:
        """Creates the pod's volumes, or gives them the current data of their Secrets."""
        security = self.specs[pod]["securityContext"]
        group = security["fsGroup"]
        for volume in self.specs[pod]["volumes"]:
            folder = self.volume(pod, volume)
            is_new = not folder.exists()
            folder.mkdir(exist_ok=True)
            if source := volume.get("projected") or volume.get("secret"):
                for name, data in self.project(source).items():
                    # Each version is a new file, so a subPath mount keeps the old one.
                    new = folder / ".new"
                    new.write_bytes(data)
                    new.chmod(source["defaultMode"])
                    os.chown(new, 0, group)
                    new.rename(folder / name)
            elif is_new or security.get("fsGroupChangePolicy") != "OnRootMismatch":
                run("chgrp", "-R", str(group), folder)
                run("chmod", "-R", "g+rwXs", folder)

    def project(self, volume: Manifest) -> Files:
        files: Files = {}
        for source in volume.get("sources") or [{"secret": volume}]:
            ((kind, fields),) = source.items()
            data = self.read(kind, fields.get("name") or fields["secretName"])
            for item in fields.get("items") or [{"key": key, "path": key} for key in data]:
                if item["key"] in data or not fields.get("optional"):
                    files[item["path"]] = data[item["key"]]
        return files

    def visible_keys(self, pod: str) -> set[bytes]:
        """The private keys among the files that the pod's process has under /etc."""
        etc = Path("/proc", str(self.pods[pod].pid), "root", "etc")
        texts = (file.read_bytes() for file in etc.rglob("*") if file.is_file())
        return {text for text in texts if b"PRIVATE KEY" in text}

    def port(self, pod: str, name: str) -> int:
        ports = self.specs[pod]["containers"][0]["ports"]
        return int(next(it["containerPort"] for it in ports if it["name"] == name))

    def responds(self, pod: str, kind: str) -> bool:
        get = self.specs[pod]["containers"][0][f"{kind}Probe"]["httpGet"]
        url = f"{get['scheme']}://{self.addresses[pod]}:{self.port(pod, get['port'])}{get['path']}"
        # A kubelet's probes do not verify certificates either.
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls)
        )
        try:
            opener.open(url, timeout=10).close()
        except OSError:
            return False
        return True

    def probe(self, pod: str, kind: str) -> bool:
        """As `responds`, for a pod that must still run."""
        assert self.pods[pod].runtime.poll() is None, self.pods[pod].log.read_text()
        return self.responds(pod, kind)

    def await_probe(self, kind: str, *pods: str) -> None:
        until(
            f"the {kind} probes of {pods} pass", lambda: all(self.probe(pod, kind) for pod in pods)
        )


def issue(request: Manifest, key: Path, ca: Path | None) -> Files:
    """Returns the Secret for the spec of a Certificate. openssl stands in for cert-manager.

    `key` is created unless it exists and the request keeps it. `ca` is the issuer's certificate,
    with its key beside it, or None for a self-signed certificate.
    """
    assert request["privateKey"]["algorithm"] == "ECDSA"
    # Since cert-manager 1.18, the default is a new key for each renewal.
    if not key.exists() or request["privateKey"].get("rotationPolicy") != "Never":
        run("openssl", "ecparam", "-genkey", "-name", "prime256v1", "-noout", "-out", key)
    names = [f"DNS:{name}" for name in request.get("dnsNames", [])]
    names += [f"URI:{uri}" for uri in request.get("uris", [])]
    usages = [it.replace(" auth", "Auth") for it in request.get("usages", []) if " auth" in it]
    extensions = (
        ["basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign"]
        if request.get("isCA")
        else [f"subjectAltName=critical,{','.join(names)}", f"extendedKeyUsage={','.join(usages)}"]
    )
    subject = f"/CN={request['commonName']}" if "commonName" in request else "/"
    certificate = key.with_suffix(".crt")
    run(
        *("openssl", "req", "-x509", "-config", "/dev/null", "-subj", subject, "-days", "90"),
        *("-key", key, "-out", certificate),
        *(("-CA", ca, "-CAkey", ca.with_suffix(".key")) if ca else ()),
        *(word for extension in extensions for word in ("-addext", extension)),
    )
    files = {"tls.crt": certificate, "tls.key": key, "ca.crt": ca or certificate}
    return {name: file.read_bytes() for name, file in files.items()}
