"""The markers for a test that needs the drivers or examples of a language. Cargo builds Rust's.

As a program, it builds Java's conformance driver for the torture rig.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import shutil
import subprocess
from functools import partial
from pathlib import Path

import pytest

from .cluster import Tenure
from .environment import ROOT, run
from .process import new_folder

BUILDS = {
    language: [pytest.mark.prepare(call=partial(run, ROOT / "clients" / language / "run", "build"))]
    for language in ("go", "node")
}

JAVA_CLIENT = ROOT / "clients/java/client/src/main/java"
JAVA_DRIVER = ROOT / "clients/java/conformance/src"
#: The suites start hundreds of JVMs, which mostly wait. A killed one would leave its perf data.
JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xms16m"]
#: The targets of JSpecify's annotations. With stand-ins for them, the build needs no Maven.
ANNOTATIONS = {"Nullable": "TYPE_USE", "NullMarked": "PACKAGE"}


class JavaDriver:
    """Java's conformance driver, with an archive of the classes that it loads."""

    def __init__(self) -> None:
        self._java = Path(shutil.which("java") or "java").resolve()
        self._folder = ROOT / "target/conformance/java"
        self._jar = self._folder / "driver.jar"
        self._arguments = self._folder / "arguments"
        self.command = [str(self._java), f"@{self._arguments}"]
        #: Has the JVM's defaults, as a user's program does.
        self.plain_command = [str(self._java), "-XX:-UsePerfData", "-jar", str(self._jar)]
        self.marks = [pytest.mark.prepare(call=self.build)]

    def build(self) -> None:
        self._folder.mkdir(parents=True, exist_ok=True)
        with (self._folder / "inputs").open("a+") as stamp, contextlib.ExitStack() as stack:
            fcntl.flock(stamp, fcntl.LOCK_EX)
            digest = self._hash_inputs()
            stamp.seek(0)
            if stamp.read() != digest:
                stamp.truncate(0)
                self._compile(new_folder(stack))
                self._archive_classes(Tenure(stack, secure=True))
                stamp.write(digest)

    def _hash_inputs(self) -> str:
        digest = hashlib.sha256(f"{self.command} {self._java.stat().st_mtime}".encode())
        sources = [*JAVA_CLIENT.rglob("*.java"), *JAVA_DRIVER.rglob("*.java")]
        for file in [Path(__file__), *sorted(sources)]:
            digest.update(file.read_bytes())
        return digest.hexdigest()

    def _compile(self, folder: Path) -> None:
        for name, target in ANNOTATIONS.items():
            (folder / f"{name}.java").write_text(
                "package org.jspecify.annotations; import java.lang.annotation.*; "
                f"@Target(ElementType.{target}) public @interface {name} {{}}"
            )
        classes = folder / "classes"
        options = [f"-J{option}" for option in JVM_OPTIONS]
        options += [f"--source-path={JAVA_CLIENT}", "-d", str(classes)]
        sources = [*folder.glob("*.java"), *JAVA_DRIVER.rglob("*.java")]
        run(self._java.with_name("javac"), *options, *sources)
        run(
            self._java.with_name("jar"),
            "c0fe",
            self._jar,
            "tenure.conformance.Driver",
            "-C",
            classes,
            ".",
        )

    def _archive_classes(self, tenure: Tenure) -> None:
        """Lets the driver run a job over TLS. Later JVMs map the classes of that run."""
        archive = self._folder / "classes.jsa"
        # The JVM would log to stdout, which belongs to the driver's protocol.
        arguments = [*JVM_OPTIONS, "-Xlog:disable", "-jar", str(self._jar)]
        variables = {
            "TENURE_ENDPOINTS": tenure.endpoints,
            "TENURE_CA": str(tenure.ca),
            "TENURE_TOKEN_FILE": str(tenure.token_file),
            "DRIVER_OPEN": "1",
        }
        job = {"name": "job", "key": "k", "ttl_ms": 600_000, "timeout_ms": 60_000}
        with subprocess.Popen(
            [self._java, f"-XX:ArchiveClassesAtExit={archive}", *arguments],
            env=os.environ | variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as driver:
            assert driver.stdout is not None
            for request in ({"id": 1, "op": "occurrence", **job}, {"id": 2, "op": "close"}):
                print(json.dumps(request), file=driver.stdin, flush=True)
                assert driver.stdout.readline(), "Java's driver has exited"
        arguments.insert(0, f"-XX:SharedArchiveFile={archive}")
        self._arguments.write_text("".join(f'"{argument}"\n' for argument in arguments))


JAVA = JavaDriver()

if __name__ == "__main__":
    JAVA.build()
