"""Starts one server of each system, and returns the environment that its programs need."""

import contextlib
import socket

from servers import Tenure, free_port, new_folder, start_server


def tenure(stack: contextlib.ExitStack) -> dict[str, str]:
    return {"TENURE_ENDPOINTS": Tenure(stack).address}


def etcd(stack: contextlib.ExitStack) -> dict[str, str]:
    port = free_port()
    clients, peers = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{free_port()}"
    command = ["etcd", f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}"]
    command += [f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}"]
    command += [f"--initial-cluster=default={peers}"]
    start_server(stack, command, new_folder(stack), lambda log: "ready to serve client" in log)
    return {"PORT": str(port), "no_proxy": "127.0.0.1"}


def zookeeper(stack: contextlib.ExitStack) -> dict[str, str]:
    port, folder = free_port(), new_folder(stack)
    settings = [f"dataDir={folder}", f"clientPort={port}", "clientPortAddress=127.0.0.1"]
    settings += ["tickTime=500", "admin.enableServer=false"]
    (folder / "zoo.cfg").write_text("\n".join(settings))
    command = ["java", "-cp", "/usr/share/java/zookeeper.jar"]
    command += ["org.apache.zookeeper.server.ZooKeeperServerMain", "./zoo.cfg"]

    def is_ready(_: str) -> bool:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 2) as link:
            link.sendall(b"srvr")
            return b"version" in link.recv(100)
        return False

    start_server(stack, command, folder, is_ready)
    return {"PORT": str(port)}


def redis(stack: contextlib.ExitStack) -> dict[str, str]:
    port = str(free_port())
    command = ["redis-server", "--bind", "127.0.0.1", "--port", port]
    start_server(stack, command, new_folder(stack), lambda log: "Ready to accept" in log)
    return {"PORT": port}
