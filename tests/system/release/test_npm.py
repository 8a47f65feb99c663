"""The server's npm packages for all platforms, from a file and from a registry."""

import json
import shutil
import signal
from pathlib import Path

import pytest
import rig
from rig import Process, reserve_address, start_server

from ..install.prepare import ISOLATED, VERSION
from ..install.support import CACHE, HOST, Case, Shell, released_for_all, run

NPM_TOOLS = CACHE / "npm"


def install_npm_tools() -> None:
    flags = ("--ignore-scripts", "--no-audit", "--prefer-offline")
    packages = ("verdaccio@6.10.4", "pnpm@12.31.0", "@yarnpkg/cli-dist@4.19.0")
    rig.run("npm", "install", *flags, "--prefix", NPM_TOOLS, *packages)


pytestmark = [*ISOLATED, pytest.mark.prepare(call=install_npm_tools)]

#: The os, cpu and libc of npm, with the platforms that it must install.
SYSTEMS = {
    ("darwin", "arm64", ""): ["aarch64-macos"],
    ("win32", "x64", ""): [],
    ("linux", "arm64", "glibc"): ["aarch64-linux"],
    ("linux", "arm64", "musl"): ["aarch64-linux-static"],
    ("linux", "x64", "glibc"): ["x86_64-linux"],
    ("linux", "x64", "musl"): ["x86_64-linux-static"],
}
LAUNCHER = "node_modules/.bin/tenure"
KIT_PROGRAM = """
import { startServer } from "tenure-client/testing";
await (await startServer()).close();
"""
JOB = "trap 'exit 9' TERM; echo started; while :; do sleep 1; done"


class Project(Case):
    def setUp(self) -> None:
        super().setUp()
        self.address = reserve_address(self.stack)
        self.sh = Shell(*self.sh.prefix, f"HOME={self.folder}")
        self.sh("rm bin/tenure; echo {} >package.json")
        (self.folder / ".npmrc").write_text(
            f"registry=http://{self.address}/\n//{self.address}/:_authToken=unused\n"
            "audit=false\nfetch-retries=0\nignore-scripts=true\nupdate-notifier=false\n"
        )

    def clean_install(self, system: str, cpu: str, libc: str = "") -> None:
        # The flags apply only to optional packages. npm checks the others against the real system.
        lock = json.loads((self.folder / "package-lock.json").read_text())
        for package in lock["packages"].values():
            self.assertTrue(package.get("optional") or not {"os", "cpu", "libc"} & package.keys())
        self.sh(f"npm ci --os={system} --cpu={cpu} {libc and f'--libc={libc}'}")

    def assert_becomes_the_program(self, launcher: str, platform: str) -> None:
        server = self.serve(f"{launcher} serve --dev")
        self.assertEqual(Path(f"/proc/{server.pid}/exe").resolve().parent.name, platform)
        self.assertEqual(server.stop(signal.SIGTERM), 0)

    def assert_works_with_yarn(self, package: str, linker: str) -> None:
        settings = {
            "nodeLinker": linker,
            "enableTelemetry": False,
            "npmMinimalAgeGate": 0,
            "npmRegistryServer": f"http://{self.address}",
            "unsafeHttpWhitelist": [self.address.rpartition(":")[0]],
        }
        (self.folder / ".yarnrc.yml").write_text(json.dumps(settings))
        (self.folder / "bin/yarn").symlink_to(NPM_TOOLS / "node_modules/.bin/yarn")
        self.sh("rm -rf node_modules package-lock.json; echo {} >package.json")
        self.sh(f"yarn add --dev {package} '{released_for_all('tenure-client-*.tgz')}'")

        server = self.serve("yarn tenure serve --dev")
        self.stack.callback(server.stop)  # SIGKILL would end only Yarn.
        self.sh("echo 'exit 7' | yarn tenure run first -- sh", code=7)
        job = Process(self.stack, self.folder / "job.log")
        job.spawn([*self.sh.prefix, "yarn", "tenure", "run", "second", "--", "sh", "-c", JOB])
        job.wait_until(lambda output: "started" in output)
        self.assertEqual(job.stop(signal.SIGTERM), 9)

        (self.folder / "kit.mjs").write_text(KIT_PROGRAM)
        self.sh("yarn node kit.mjs")


class Registry(Project):
    def setUp(self) -> None:
        super().setUp()
        settings = {
            "storage": "storage",
            "listen": self.address,
            "max_body_size": "500mb",
            "packages": {"**": {"access": "$all", "publish": "$all"}},
        }
        file = self.folder / "registry.yaml"
        file.write_text(json.dumps(settings))
        verdaccio = NPM_TOOLS / "node_modules/.bin/verdaccio"
        start_server(self.stack, [verdaccio, "--config", file], lambda log: self.address in log)
        for package in released_for_all("SHA256SUMS").parent.glob("npm-*.tgz"):
            self.sh(f"npm publish --tag latest '{package}'")

    def test_one_lock_file_gives_each_system_its_program(self) -> None:
        self.sh("npm install --save-dev tenure-server")
        self.assert_becomes_the_program(LAUNCHER, HOST)
        for system, platforms in SYSTEMS.items():
            self.clean_install(*system)
            installed = self.folder.glob("node_modules/*/libexec/*")
            self.assertEqual([it.name for it in installed], platforms)

        self.sh("npm ci --omit=optional")
        message = self.sh(f"{LAUNCHER} --version 2>&1", code=126)
        self.assertRegex(message, f"tenure-server-{HOST} .* --include=optional")

    def test_launcher_finds_the_program_in_other_layouts(self) -> None:
        self.sh("npm install --global --prefix 'with space' tenure-server")
        self.assert_becomes_the_program("'with space/bin/tenure'", HOST)

        self.sh(f"'{NPM_TOOLS}/node_modules/.bin/pnpm' add --config.hoist=false tenure-server")
        self.assert_becomes_the_program(LAUNCHER, HOST)
        of_test_kits = self.sh("node --print 'require.resolve(\"tenure-server/bin/tenure\")'")
        self.assert_becomes_the_program(of_test_kits, HOST)

    def test_yarn_with_plug_and_play(self) -> None:
        self.assert_works_with_yarn("tenure-server", "pnp")

    def test_yarn_with_node_modules(self) -> None:
        self.assert_works_with_yarn("tenure-server", "node-modules")


class File(Project):
    def setUp(self) -> None:
        super().setUp()
        shutil.copy(released_for_all("tenure-server-*.tgz"), self.folder)
        self.sh("npm install --save-dev ./tenure-server-*.tgz")

    def replace(self, program: str | Path, script: str) -> None:
        (self.folder / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / program).chmod(0o755)

    def test_lock_file_works_on_macos_and_windows(self) -> None:
        self.assertEqual(self.sh(f"{LAUNCHER} --version"), f"tenure {VERSION}")
        self.clean_install("win32", "x64")
        self.clean_install("darwin", "arm64")
        self.sh("test -x node_modules/tenure-server/libexec/aarch64-macos/tenure")

    def test_yarn_with_plug_and_play(self) -> None:
        self.assert_works_with_yarn("./tenure-server-*.tgz", "pnp")

    def test_launcher_works_with_busybox_and_without_getconf(self) -> None:
        run("busybox", "--install", "-s", self.folder / "bin")
        self.assert_becomes_the_program(f"env PATH=$PWD/bin sh {LAUNCHER}", f"{HOST}-static")

    def test_launcher_selects_the_platform(self) -> None:
        for program in self.folder.glob("node_modules/tenure-server/libexec/*/tenure"):
            self.replace(program, f"echo {program.parent.name}")
        for system, cpu, getconf, code, expected in [
            ("Darwin", "arm64", "false", 0, "^aarch64-macos$"),
            ("Linux", "aarch64", "echo glibc 2.17", 0, "^aarch64-linux$"),
            ("Linux", "aarch64", "false", 0, "^aarch64-linux-static$"),
            ("Linux", "x86_64", "echo glibc 2.12", 0, "^x86_64-linux-static$"),
            ("Darwin", "x86_64", "false", 126, "Darwin on x86_64.*TENURE_TEST_SERVER"),
        ]:
            self.replace("bin/uname", f"if [ $1 = -s ]; then echo {system}; else echo {cpu}; fi")
            self.replace("bin/getconf", getconf)
            self.assertRegex(self.sh(f"{LAUNCHER} 2>&1", code), expected)
