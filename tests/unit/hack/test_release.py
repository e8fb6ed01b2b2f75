"""What a release publishes: one version everywhere, and a chart that names the images that were pushed."""

import re
import shutil
import tomllib
from pathlib import Path

import pytest
import yaml

from hack import release
from harness.local_kubernetes.embedded import binaries
from harness.manual.docs import PAGES, ROOT
from harness.scenarios import releases
from sluice import __version__
from sluice.versions import KAFKA_VERSIONS

REGISTRY = "registry.example/team"


def test_a_tag_of_another_version_is_refused() -> None:
    release.check(f"v{__version__}")
    with pytest.raises(RuntimeError, match=r"the tag is 9\.9\.9, the package is "):
        release.check("v9.9.9")


def test_the_package_the_chart_and_the_changelog_have_one_version() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    chart = yaml.safe_load((release.CHART / "Chart.yaml").read_text(encoding="utf-8"))
    newest = re.findall(r"^## (\d\S+)", (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"), re.MULTILINE)[0]
    assert {project["version"], chart["version"], chart["appVersion"], newest} == {__version__}


def has_unreleased_entries_in_a_release(changelog: str, version: str) -> bool:
    """Whether a section has no date, although the changelog or a recorded commit shows that the version is out."""
    headings = re.findall(r"^## (.*)", changelog, re.MULTILINE)
    dated = [heading for heading in headings if re.fullmatch(r"\S+ - \d{4}-\d\d-\d\d", heading)]
    released = {heading.split()[0] for heading in dated} | set(releases.VERSIONS.values())
    return dated != headings and version in released


def test_unreleased_changes_never_carry_the_version_of_a_release() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    assert not has_unreleased_entries_in_a_release(changelog, __version__), (
        f"{__version__} is released, but the changelog has unreleased entries: raise the package's version"
    )


@pytest.mark.parametrize(
    ("headings", "version", "is_wrong"),
    [
        (["Unreleased", "9.0.0 - 2030-01-01"], "9.0.0", True),
        (["9.1.0 - unreleased", "9.0.0 - 2030-01-01"], "9.0.0", True),
        (["0.4.0 - unreleased"], "0.4.0", True),
        (["9.1.0 - unreleased", "9.0.0 - 2030-01-01"], "9.1.0", False),
        (["9.0.0 - 2030-01-01"], "9.0.0", False),
    ],
)
def test_unreleased_entries_are_noticed_under_any_heading(headings: list[str], version: str, is_wrong: bool) -> None:
    changelog = "".join(f"## {heading}\n\n### Subject\n\n- A change.\n\n" for heading in headings)
    assert has_unreleased_entries_in_a_release(changelog, version) is is_wrong


def test_images_charts_and_tags_in_the_docs_have_todays_version() -> None:
    mention = r'(?:\b(?:operator|broker|sluice)[:-]|--version |\b(?:tag|origin) v|\btag: ")(\d+\.\d+\.\d+)'
    files = [*PAGES, release.CHART / "values.yaml", ROOT / ".github" / "workflows" / "release.yaml"]
    found = [(file.name, one) for file in files for one in re.findall(mention, file.read_text(encoding="utf-8"))]
    assert {"install.md", "publish-images.md", "values.yaml", "release.yaml"} <= {name for name, _ in found}
    assert [(name, version) for name, version in found if version != __version__] == []


def test_the_charts_values_name_every_image_by_its_digest(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    packed: list[Path] = []

    def package(_helm: str, _package: str, chart: str, *_: str) -> None:
        packed.append(Path(shutil.copytree(chart, tmp_path / "packed")))

    monkeypatch.setattr(release, "_do", package)
    monkeypatch.setattr(binaries, "helm", lambda: "helm")
    digests = {f"operator:{__version__}": f"sha256:{'0' * 64}"}
    for number, version in enumerate(KAFKA_VERSIONS, 1):
        digests[f"broker:{__version__}-kafka-{version}"] = f"sha256:{number:064}"
    release.pack(REGISTRY, digests, tmp_path)

    values = yaml.safe_load((packed[0] / "values.yaml").read_text(encoding="utf-8"))
    assert values["image"]["repository"] == f"{REGISTRY}/operator"
    assert values["image"]["tag"] == f"{__version__}@{digests[f'operator:{__version__}']}"
    assert values["broker"]["repository"] == f"{REGISTRY}/broker"
    assert values["broker"]["digests"] == {
        version: digests[f"broker:{__version__}-kafka-{version}"] for version in KAFKA_VERSIONS
    }
