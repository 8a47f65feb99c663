"""Starts the root file system of the OCI image as a container runtime would."""

import json
import os
import shlex
import signal
import subprocess
from pathlib import Path

from rig import WAIT_SECONDS_MAX

from .support import Result, Word, attempt, child_named, children, released, run


def select_manifest(layout: Path, architecture: str) -> None:
    """Moves the image's tag from its index to one manifest, because umoci cannot select one."""
    top = json.loads((layout / "index.json").read_text())
    (tagged,) = top["manifests"]
    index = json.loads((layout / "blobs" / tagged["digest"].replace(":", "/")).read_text())
    platform = {"os": "linux", "architecture": architecture}
    (manifest,) = (
        it for it in index["manifests"] if not architecture or it["platform"] == platform
    )
    tagged.update(manifest)
    (layout / "index.json").write_text(json.dumps(top))


class Image:
    """The released image. umoci verifies its digests, and interprets its configuration."""

    def __init__(self, folder: Path, archive: Path | None = None, architecture: str = "") -> None:
        """`architecture` is needed if the archive has several."""
        layout, bundle = folder / "layout", folder / "bundle"
        layout.mkdir(parents=True)
        run("tar", "--extract", "--file", archive or released("*.oci.tar"), "--directory", layout)
        select_manifest(layout, architecture)
        self.tag = run("umoci", "list", "--layout", layout)
        run("umoci", "unpack", "--image", f"{layout}:{self.tag}", bundle)
        self.root = bundle / "rootfs"
        self.process = json.loads((bundle / "config.json").read_text())["process"]


class Container:
    """The image's entry point as process 1, with a read-only root and without capabilities."""

    def __init__(
        self,
        image: Image,
        args: list[str],
        mounts: dict[str, Path],
        env: dict[str, str] | None = None,
        network: str | None = None,
        read_only: tuple[str, ...] = (),
    ) -> None:
        root, process = image.root, image.process
        steps: list[list[Word]] = [["mount", "--bind", "-o", "ro", root, root]]
        for path, source in {"/dev/null": Path("/dev/null"), **mounts}.items():
            target = root / path.lstrip("/")
            if source.is_dir():
                target.mkdir(exist_ok=True)
            else:
                target.touch()
            steps.append(
                ["mount", "--bind", "-o", "ro" if path in read_only else "rw", source, target]
            )
        variables = [f"{name}={value}" for name, value in (env or {}).items()]
        self.env = ["env", "-i", *process["env"], *variables]
        self.user = [f"--setuid={process['user']['uid']}", f"--setgid={process['user']['gid']}"]
        entry_point, *default_args = process["args"]
        unshare = [
            "unshare",
            "--pid",
            "--fork",
            "--mount-proc",
            f"--root={root}",
            f"--wd={process['cwd']}",
        ]
        steps.append(
            ["exec", *self.env, *unshare, *self.user, entry_point, *(args or default_args)]
        )
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        enter = ["ip", "netns", "exec", network] if network else []
        self.log = root.parent / f"{os.urandom(4).hex()}.log"
        with self.log.open("wb") as log:
            self.runtime = subprocess.Popen(
                [*enter, "unshare", "--mount", "sh", "-ec", script],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    @property
    def pid(self) -> int:
        """The id of the container's process 1, as seen from outside."""
        return child_named(self.runtime.pid, "tenure")

    def exec(self, *command: str) -> Result:
        """As `kubectl exec`."""
        return attempt(
            *self.env,
            "nsenter",
            f"--target={self.pid}",
            "--all",
            "--root",
            "--wd",
            *self.user,
            *command,
        )

    def wait(self, code: int = 0) -> None:
        assert self.runtime.wait(WAIT_SECONDS_MAX) == code, (
            f"{self.runtime}: {self.log.read_text()}"
        )

    def stop(self, code: int = 0) -> None:
        os.kill(self.pid, signal.SIGTERM)
        self.wait(code)

    def kill(self) -> None:
        if self.runtime.poll() is None:
            for pid in children(self.runtime.pid):
                os.kill(pid, signal.SIGKILL)
        self.runtime.wait(WAIT_SECONDS_MAX)
