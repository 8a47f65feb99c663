"""The arguments of the release script, and the metadata of its files."""

import json
import os
import re
import shlex
import tomllib
import zipfile

from rig import ROOT, TENURE_BIN

from .prepare import ADDRESS, VERSION, WITH_RELEASE
from .support import Case, attempt, output, released, run

pytestmark = WITH_RELEASE


def packed(pattern: str, member: str) -> str:
    """The content of the files that match `member` in a released tar archive."""
    return run("tar", "-xOf", released(pattern), "--wildcards", member)


def wheel_metadata(pattern: str) -> str:
    with zipfile.ZipFile(released(pattern)) as wheel:
        (name,) = (it for it in wheel.namelist() if it.endswith("/METADATA"))
        return wheel.read(name).decode()


class Arguments(Case):
    def test_wrong_arguments_are_refused(self) -> None:
        for arguments, message in [
            (["99.0.0", ADDRESS], "Cargo.toml"),
            ([VERSION], "ADDRESS is missing"),
            ([VERSION, TENURE_BIN], "before the PROGRAM"),
            ([VERSION, "tenure"], "Go module"),
            ([VERSION, "example.org:8080/tenure"], "Go module"),
            ([VERSION, "git@example.org:tenure"], "Go module"),
            ([VERSION, ADDRESS, ROOT / "LICENSE"], "is not a program"),
            ([VERSION, ADDRESS, TENURE_BIN, TENURE_BIN], "give only one"),
        ]:
            with self.subTest(arguments):
                result = attempt(ROOT / "deploy/release", *arguments)
                output(result, code=2)
                self.assertIn(message, result.stderr)

    def test_missing_prerequisites_are_listed_together(self) -> None:
        self.sh("ln -s /bin/false bin/npm; ln -s /bin/false bin/python3")
        path = f"PATH={self.folder}/bin:{os.environ['PATH']}"
        result = attempt("env", path, ROOT / "deploy/prerequisites")
        output(result, code=2)
        self.assertRegex(result.stderr, r"(?s)install Node.js.*install Python")


class Files(Case):
    def test_every_file_has_its_checksum(self) -> None:
        folder = released("SHA256SUMS").parent
        checked = run("env", "--chdir", folder, "sha256sum", "--check", "SHA256SUMS")
        self.assertEqual(checked.count(": OK"), len(list(folder.iterdir())) - 1)

    def test_client_packages_are_complete(self) -> None:
        self.assertRegex(run("tar", "-tf", released("tenure-client-*.tgz")), r"/index\.js\b")
        self.assertIn("/clients/rust/Cargo.toml", run("tar", "-tf", released("*-source.tar.gz")))

    def test_every_package_has_the_address(self) -> None:
        (image,) = json.loads(packed("*.oci.tar", "manifest.json"))
        metadata = {
            "deb": run("dpkg-deb", "--field", released("*.deb"), "Homepage"),
            "image": packed("*.oci.tar", image["Config"]),
            "chart": packed("tenure-chart-*", "tenure/Chart.yaml"),
            "sdist": packed(f"tenure-{VERSION}.tar.gz", "*/PKG-INFO"),
            "maven": packed("tenure-maven-*", f"*/tenure/tenure-parent/{VERSION}/*.pom"),
            "bill": released("*.cdx.json").read_text(),
        }
        for wheel in ("tenure-*.whl", "tenure_server-*.whl"):
            metadata[wheel] = wheel_metadata(wheel)
        for package in ("tenure-client-*.tgz", "tenure-server-*.tgz"):
            metadata[package] = json.loads(packed(package, "package/package.json"))["homepage"]
        for crate in ("api", "client", "clock", "input", "lease", "pki"):
            metadata[crate] = packed(f"tenure-{crate}-*.crate", "*/Cargo.toml")
        self.assertEqual([it for it in metadata if f"https://{ADDRESS}" not in metadata[it]], [])

    def test_go_modules_have_only_the_new_path(self) -> None:
        modules = packed("tenure-go-*.tar.gz", "*/go.mod")
        self.assertEqual(
            re.findall(r"module (.*)", modules), [f"{ADDRESS}/go", f"{ADDRESS}/go/kubelock"]
        )
        self.assertIn(f"\t{ADDRESS}/go v{VERSION}\n", modules)
        self.assertEqual(
            re.findall(r'"tenure/.*|\s"tenure"\n', packed("tenure-go-*.tar.gz", "*.go")), []
        )

    def test_bill_of_materials_agrees_with_the_lock_file(self) -> None:
        bill = json.loads(released("*.cdx.json").read_text())
        components = {it["name"]: it for it in bill["components"]}
        locked = tomllib.loads((ROOT / "Cargo.lock").read_text())["package"]
        (crypto,) = (it for it in locked if it["name"] == "aws-lc-rs")
        self.assertEqual(components["aws-lc-rs"]["hashes"][0]["content"], crypto["checksum"])
        self.assertEqual({"proptest", "serde_derive"} & components.keys(), set())
        self.assertNotIn("purl", components["server"])
        needs = {it["ref"]: it["dependsOn"] for it in bill["dependencies"]}
        self.assertIn(components["aws-lc-rs"]["bom-ref"], needs[components["rustls"]["bom-ref"]])

    def test_root_package_follows_the_node_client(self) -> None:
        """npm installs the root's package.json from a git URL."""
        root = json.loads((ROOT / "package.json").read_text().replace("clients/node/", ""))
        client = json.loads((ROOT / "clients/node/package.json").read_text())
        self.assertLessEqual(root["devDependencies"].items(), client["devDependencies"].items())
        # The root needs no `overrides`, as long as it installs none of their packages.
        self.assertFalse(client["overrides"].keys() & root["devDependencies"].keys())
        for key in client.keys() - {"type", "files", "scripts", "devDependencies", "overrides"}:
            self.assertEqual(root[key], client[key])


class Glibc(Case):
    def setUp(self) -> None:
        super().setUp()
        versions = re.findall(
            r"@GLIBC_2\.(\d+)", run("readelf", "--wide", "--dyn-syms", TENURE_BIN)
        )
        self.minor = max(map(int, versions))

    def test_wheel_names_its_glibc(self) -> None:
        self.assertIn(f"-manylinux_2_{self.minor}_", released("tenure_server-*.whl").name)

    def test_npm_launcher_refuses_an_older_glibc(self) -> None:
        run("tar", "-xf", released("tenure-server-*.tgz"), "-C", self.folder)

        def launch(getconf: str, code: int) -> str:
            self.sh(f"echo {shlex.quote(getconf)} >bin/getconf; chmod +x bin/getconf")
            return self.sh("package/bin/tenure --version 2>&1", code)

        self.assertIn(VERSION, launch(f"echo glibc 2.{self.minor}", 0))
        self.assertIn(
            f"glibc 2.{self.minor - 1} (older than 2.{self.minor})",
            launch(f"echo glibc 2.{self.minor - 1}", 126),
        )
        self.assertIn("without glibc", launch("exit 1", 126))
