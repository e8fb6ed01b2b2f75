"""Generated files are up to date, and the generator notices when they aren't."""

import re
from pathlib import Path

import yaml

from sluice.api.crd import object_schema
from sluice.api.generate import ROOT, find_stale_files, generated_files, write
from sluice.api.objects import KINDS
from sluice.api.reference import page


def test_the_generated_files_are_up_to_date() -> None:
    assert find_stale_files(ROOT) == [], "run python -m sluice.api.generate"


def test_gitattributes_marks_each_generated_file_and_no_handwritten_page() -> None:
    patterns = re.findall(r"^/(\S+) linguist-generated$", (ROOT / ".gitattributes").read_text(), re.MULTILINE)
    pages = {page.relative_to(ROOT) for page in (ROOT / "docs").rglob("*.md")}
    marked = {path for path in pages | generated_files().keys() if any(map(path.full_match, patterns))}
    assert marked == generated_files().keys()


def test_writing_makes_missing_changed_and_left_over_files_right(tmp_path: Path) -> None:
    write(tmp_path)
    assert find_stale_files(tmp_path) == []
    missing, changed = tmp_path / "crds/topics.sluice.dev.yaml", tmp_path / "docs/reference/topic.md"
    left_over = tmp_path / "crds/queues.sluice.dev.yaml"
    missing.unlink()
    changed.write_text("edited by hand")
    left_over.write_text("of a kind that is no more")
    expected = sorted(path.relative_to(tmp_path) for path in (missing, changed, left_over))
    assert find_stale_files(tmp_path) == expected
    assert write(tmp_path) == expected
    assert find_stale_files(tmp_path) == []
    assert not left_over.exists()


def test_a_handwritten_reference_page_is_kept_and_the_page_of_a_removed_kind_is_not(tmp_path: Path) -> None:
    write(tmp_path)
    folder = tmp_path / "docs/reference"
    (folder / "limits.md").write_text("# Limits\n")
    (folder / "queue.md").write_text((folder / "topic.md").read_text())
    assert write(tmp_path) == [Path("docs/reference/queue.md")]
    assert (folder / "limits.md").exists()


def test_the_charts_copy_is_kept_on_uninstall_and_otherwise_the_same() -> None:
    files = generated_files()
    for kind in KINDS.values():
        name = f"{kind.plural}.sluice.dev.yaml"
        template = files[Path("helm/sluice/templates/crds") / name]
        lines = [line for line in template.splitlines() if not line.startswith("{{-")]
        body = yaml.safe_load("\n".join(lines).replace('{{ "{{" }}', "{{"))
        assert body["metadata"].pop("annotations") == {
            "argocd.argoproj.io/sync-options": "Prune=false",
            "helm.sh/resource-policy": "keep",
        }
        assert body == yaml.safe_load(files[Path("crds") / name])


def test_a_page_tells_type_default_limits_and_rules() -> None:
    text = page(KINDS["Topic"])
    row = next(line for line in text.splitlines() if line.startswith("| `partitions`"))
    assert row.startswith("| `partitions` | integer |  | Number of partitions. It can be raised, but not lowered. ")
    assert row.endswith("(at least 1, at most 10000) |")
    assert "| `clusterRef.name` | string | **required** |" in text
    assert '| `deletionPolicy` | `Retain` or `Delete` | `"Retain"` |' in text
    assert "- `spec`: partitions can't be lower than" in text
    assert "`conditions[].type`" in text


def test_the_reference_of_a_kind_has_a_heading_above_each_top_level_field() -> None:
    for kind in KINDS.values():
        parts = object_schema(kind)["properties"]
        expected = [(part, name) for part in ("spec", "status") for name in parts[part]["properties"]]
        sections = page(kind).split("\n### ")[1:]
        assert [section.partition("\n")[0] for section in sections] == [f"{part}.{name}" for part, name in expected]
        for section, (_, name) in zip(sections, expected, strict=True):
            assert set(re.findall(r"^\| `(\w+)", section, re.MULTILINE)) == {name}
