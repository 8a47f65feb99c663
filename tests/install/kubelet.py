"""Runs the pods of the manifests, each as a container in its own network namespace.

The arguments, variables, volumes, ports, probes and DNS names all come from the manifests. Each
Secret is a folder with the same name. This does not test Kubernetes' scheduler, controllers or
storage drivers.
"""

import itertools
import ssl
import urllib.request
from pathlib import Path
from typing import Any

import yaml
from container import Container, Image
from support import run, until

Manifest = dict[str, Any]


def render(folder: Path) -> list[Manifest]:
    return list(
        yaml.safe_load_all(run("env", "KUBECONFIG=/dev/null", "kubectl", "kustomize", folder))
    )


def find(manifests: list[Manifest], kind: str, name: str = "tenure") -> Manifest:
    (found,) = (it for it in manifests if (it["kind"], it["metadata"]["name"]) == (kind, name))
    return found


class Kubelet:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.image = Image(folder)
        self.pods: dict[str, Container] = {}
        self.addresses: dict[str, str] = {}
        self.numbers = itertools.count(2)
        self.hosts = folder / "hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")
        # `run` has put the tests into their own mount and network namespaces.
        run("mount", "--bind", self.hosts, "/etc/hosts")
        run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", "10.0.0.1/24", "dev", "pods")

    def close(self) -> None:
        for pod in list(self.pods):
            self.delete(pod)
        run("ip", "link", "delete", "pods")
        run("umount", "/etc/hosts")

    def apply(self, manifests: list[Manifest]) -> list[str]:
        """Uses the manifests for all later starts, and returns the names of their pods."""
        stateful_set = find(manifests, "StatefulSet")
        self.namespace, self.set = stateful_set["metadata"]["namespace"], stateful_set["spec"]
        self.spec = self.set["template"]["spec"]
        (self.container,) = self.spec["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        service = find(manifests, "Service", self.set["serviceName"])["spec"]
        # `start` behaves as Kubernetes does only with these settings.
        assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]
        assert self.set["podManagementPolicy"] == "Parallel" and not self.spec["enableServiceLinks"]
        assert self.container["image"].endswith(f":{self.image.tag}")
        assert self.spec["securityContext"]["runAsUser"] == self.image.process["user"]["uid"]
        return [f"tenure-{self.set['ordinals']['start'] + n}" for n in range(self.set["replicas"])]

    def host(self, pod: str) -> str:
        return f"{pod}.{self.set['serviceName']}.{self.namespace}.svc"

    def start(self, pod: str) -> Container:
        self.connect(pod)
        env: dict[str, str] = {}
        for variable in self.container["env"]:
            value = (
                variable.get("value")
                or {"metadata.name": pod}[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            )
            for name, earlier in env.items():
                value = value.replace(f"$({name})", earlier)
            env[variable["name"]] = value
        mounts = {
            it["mountPath"]: self.volume(pod, it["name"]) for it in self.container["volumeMounts"]
        }
        mounts["/etc/hosts"] = self.hosts
        self.pods[pod] = Container(self.image, self.container["args"], mounts, env, pod)
        return self.pods[pod]

    def delete(self, pod: str) -> None:
        self.pods.pop(pod).kill()
        run("ip", "link", "delete", pod)
        run("ip", "netns", "delete", pod)

    def connect(self, pod: str) -> None:
        """Gives the pod a new address, as every new pod gets."""
        self.addresses[pod] = f"10.0.0.{next(self.numbers)}"
        run("ip", "netns", "add", pod)
        run(*f"ip link add {pod} up master pods type veth peer name eth0 netns {pod}".split())
        for step in (
            f"address add {self.addresses[pod]}/24 dev eth0",
            "link set eth0 up",
            "link set lo up",
        ):
            run("ip", "-netns", pod, *step.split())
        lines = (
            f"{ip} {self.host(name)} {name}.{self.set['serviceName']}\n"
            for name, ip in self.addresses.items()
        )
        self.hosts.write_text("127.0.0.1 localhost\n" + "".join(lines))

    def volume(self, pod: str, name: str) -> Path:
        folder, security = self.folder / f"{name}-{pod}", self.spec["securityContext"]
        group, is_new = str(security["fsGroup"]), not folder.exists()
        folder.mkdir(exist_ok=True)
        if name in (claim["metadata"]["name"] for claim in self.set["volumeClaimTemplates"]):
            if is_new or security.get("fsGroupChangePolicy") != "OnRootMismatch":
                run("chgrp", "-R", group, folder)
                run("chmod", "-R", "g+rwXs", folder)
            return folder
        (volume,) = (it for it in self.spec["volumes"] if it["name"] == name)
        volume = volume.get("projected") or volume["secret"]
        for source in volume.get("sources") or [{"secret": {"name": volume["secretName"]}}]:
            secret = self.folder / source["secret"]["name"]
            all_keys = [{"key": file.name, "path": file.name} for file in secret.iterdir()]
            for item in source["secret"].get("items", all_keys):
                mode = f"{volume['defaultMode']:o}"
                run("install", "-g", group, "-m", mode, secret / item["key"], folder / item["path"])
        return folder

    def probe(self, pod: str, kind: str) -> bool:
        assert self.pods[pod].runtime.poll() is None, self.pods[pod].log.read_text()
        get = self.container[f"{kind}Probe"]["httpGet"]
        url = f"{get['scheme']}://{self.addresses[pod]}:{self.ports[get['port']]}{get['path']}"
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

    def await_probe(self, kind: str, *pods: str) -> None:
        until(
            f"the {kind} probes of {pods} pass", lambda: all(self.probe(pod, kind) for pod in pods)
        )
