"""This chart accepts the values of the last release, and can upgrade the objects that it created."""

from collections.abc import Iterator
from pathlib import Path

import yaml
from rig import ROOT

from ..install.kubelet import Manifest
from ..install.support import Case
from .case import CHART
from .prepare import WITH_HELM

pytestmark = WITH_HELM

RELEASE = "8572b9c2"
VALUES = sorted(Path(__file__).with_name("values").glob("*.yaml"))
#: The fields of a `spec` that an upgrade cannot change.
IMMUTABLE = ("clusterIP", "podManagementPolicy", "selector", "serviceName", "volumeClaimTemplates")


def texts(value: object) -> Iterator[str]:
    """All strings among the values of a YAML document."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from texts(inner)


class ReleasedValues(Case):
    def render(self, chart: Path, values: Path) -> dict[str, Manifest]:
        printed = self.sh(f"HOME=$PWD helm template tenure '{chart}' -f '{values}'")
        return {f"{it['kind']}/{it['metadata']['name']}": it for it in yaml.safe_load_all(printed)}

    def test_values_reach_the_same_objects(self) -> None:
        self.assertTrue(VALUES)
        self.sh(f"git -C '{ROOT}' archive {RELEASE} deploy/helm | tar -x")
        for file in VALUES:
            released = self.render(self.folder / "deploy/helm/tenure", file)
            current = self.render(CHART, file)
            values = set(texts(yaml.safe_load(file.read_text())))
            for name, old in released.items():
                with self.subTest(file=file.name, object=name):
                    self.assert_upgrades(old, current[name], values)

    def test_released_defaults_render_the_same_objects(self) -> None:
        """`helm upgrade --reuse-values` replaces this chart's defaults with the released ones."""
        self.sh(f"cp -r '{CHART}' chart")
        self.sh(f"git -C '{ROOT}' show {RELEASE}:deploy/helm/tenure/values.yaml >chart/values.yaml")
        # Such an upgrade keeps all backups, as before.
        self.sh("sed -i 's/^  keep: 0$/  keep: 8/' chart/values.yaml")
        for file in VALUES:
            self.assertEqual(self.render(self.folder / "chart", file), self.render(CHART, file))

    def assert_upgrades(self, old: Manifest, new: Manifest, values: set[str]) -> None:
        ignored = [value for value in values if value in str(old) and value not in str(new)]
        self.assertEqual(ignored, [])
        for field in IMMUTABLE:
            self.assertEqual(old.get("spec", {}).get(field), new.get("spec", {}).get(field))
