"""Starts one server of each system, and returns the environment that its programs need."""

import contextlib
import socket

from rig import Tenure, new_folder, reserve_address, start_server
from system.etcd.clusters import Etcd
from system.examples.jobs import request_nightly_run


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def tenure(stack: contextlib.ExitStack) -> dict[str, str]:
    [member] = Tenure(stack).members
    request_nightly_run(member)  # Only the example `nightly` takes it.
    return {"TENURE_ENDPOINTS": member.address}


def etcd(stack: contextlib.ExitStack) -> dict[str, str]:
    return {"PORT": str(port_of(Etcd(stack).members[0].etcd_address))}


def zookeeper(stack: contextlib.ExitStack) -> dict[str, str]:
    port = port_of(reserve_address(stack))
    folder = new_folder(stack)
    settings = [f"dataDir={folder}", f"clientPort={port}", "clientPortAddress=127.0.0.1"]
    settings += ["tickTime=500", "admin.enableServer=false"]
    (folder / "zoo.cfg").write_text("\n".join(settings))
    command = ["java", "-cp", "/usr/share/java/zookeeper.jar"]
    command += ["org.apache.zookeeper.server.ZooKeeperServerMain", f"{folder}/zoo.cfg"]

    def is_ready(_: str) -> bool:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 2) as link:
            link.sendall(b"srvr")
            return b"version" in link.recv(100)
        return False

    start_server(stack, command, is_ready)
    return {"PORT": str(port)}


def redis(stack: contextlib.ExitStack) -> dict[str, str]:
    port = str(port_of(reserve_address(stack)))
    command = ["redis-server", "--bind", "127.0.0.1", "--port", port]
    start_server(stack, command, lambda log: "Ready to accept" in log)
    return {"PORT": port}
