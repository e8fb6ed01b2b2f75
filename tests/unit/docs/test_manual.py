"""What the manual tells people to do can be done: its links, commands and manifests are those of today's product."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import jsonschema_rs
import pytest
import yaml

from hack.suites import BY_NAME
from harness.manual import docs
from harness.manual.docs import PAGES, ROOT
from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, parse

Schema = dict[str, Any]
VALUES: Final = yaml.safe_load((ROOT / "helm" / "sluice" / "values.yaml").read_text(encoding="utf-8"))
TARGETS: Final = {
    *re.findall(r"^([a-z0-9-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE),
    *(f"test-{name}" for name in ("all", *BY_NAME)),
}
ASSIGNMENTS: Final = r"(?:[A-Z_]+=(?:'[^']*'|\S*) ?)*"
ELISIONS: Final = ("…", "...")
every_page = pytest.mark.parametrize("page", PAGES, ids=docs.name)


def parts(schema: Any) -> Any:
    """A schema for a part of an object: nothing has to be there, and what isn't known may not."""
    if isinstance(schema, list):
        return [parts(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    found = {key: parts(value) for key, value in schema.items() if key != "required" and not key.startswith("x-")}
    if isinstance(found.get("properties"), dict) and found.get("type") == "object":
        found.setdefault("additionalProperties", False)
    return found


def places(schema: Any) -> Iterator[Schema]:
    """Every place of a schema in which an object with named fields can stand."""
    if isinstance(schema, dict):
        if isinstance(schema.get("properties"), dict):
            yield schema
        for inner in schema.values():
            yield from places(inner)


def schemas() -> list[Schema]:
    found = []
    for file in sorted((ROOT / "crds").glob("*.yaml")):
        schema = yaml.safe_load(file.read_text(encoding="utf-8"))["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        schema["properties"]["metadata"] = {"type": "object"}
        found += list(places(parts(schema)))
    values = parts(json.loads((ROOT / "helm" / "sluice" / "values.schema.json").read_text(encoding="utf-8")))
    return [*found, values]


PLACES: Final = schemas()


def fits_somewhere(fragment: dict[str, Any]) -> bool:
    """Whether some place of our kinds, or of the chart's values, takes this."""
    return any(
        jsonschema_rs.is_valid(place, fragment) for place in PLACES if fragment.keys() <= place["properties"].keys()
    )


@every_page
def test_code_blocks_are_closed(page: Path) -> None:
    fences = re.findall(r"^\s*```", page.read_text(encoding="utf-8"), re.MULTILINE)
    assert len(fences) % 2 == 0


@every_page
def test_links_lead_to_files_and_headings(page: Path) -> None:
    broken = [
        f"{link.path}#{link.anchor}"
        for link in docs.links(page)
        if not link.path.exists() or (link.anchor and link.anchor not in docs.anchors(link.path))
    ]
    assert not broken


@every_page
def test_commands_of_the_plugin_are_ones_that_it_understands(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    for line in docs.shell_lines(text):
        for command in re.findall(r"(?:^|[;&|(] *)(kubectl sluice [^;&|>)]+)", line):
            if not any(elision in command for elision in ELISIONS):
                docs.understood(command)
    for command in docs.inline_code(text):
        if command.startswith("kubectl sluice ") and not any(elision in command for elision in ELISIONS):
            try:
                docs.understood(command)
            except Exception as error:
                # Prose names commands and options without their arguments. Typer may carry a click of its own.
                if type(error).__name__ not in ("MissingParameter", "BadOptionUsage"):
                    raise


@every_page
def test_targets_of_make_exist(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    for line in [*docs.shell_lines(text), *docs.inline_code(text)]:
        for command in line.split(" && "):
            if found := re.fullmatch(rf"{ASSIGNMENTS}make ([a-z][a-z0-9-]*) ?{ASSIGNMENTS}", command):
                assert found[1] in TARGETS, line


@every_page
def test_values_that_are_set_are_the_charts(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    for line in [*docs.shell_lines(text), *docs.inline_code(text)]:
        for path in re.findall(r"--set '?([\w.]+)=", line):
            place = VALUES
            for key in path.split("."):
                assert key in place, f"{path}: {line}"
                place = place[key]


@every_page
def test_manifests_are_ones_that_sluice_takes(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    typed = re.findall(r"^kubectl apply [^\n]*<<'EOF'\n(.*?)^EOF$", text, re.MULTILINE | re.DOTALL)
    for block in [*docs.blocks(text, "yaml"), *typed]:
        whole = not any(elision in block for elision in ELISIONS)
        for document in yaml.safe_load_all(block):
            if document.get("apiVersion", API_VERSION) != API_VERSION:
                continue
            if whole and "apiVersion" in document:
                document["metadata"] |= {"uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z"}
                document["metadata"].setdefault("namespace", "default")
                assert parse(document).spec.manifest()
            kind = document.pop("kind", None)
            assert kind is None or kind in KINDS
            assert fits_somewhere(document), block


def test_a_field_that_no_kind_has_would_be_noticed() -> None:
    assert fits_somewhere({"source": {"topic": "orders"}})
    assert not fits_somewhere({"source": {"topic": "orders", "since": "yesterday"}})


@pytest.mark.parametrize("command", ["kubectl sluice cure kafka", "kubectl sluice status --now"])
def test_a_command_that_does_not_exist_would_be_noticed(command: str) -> None:
    # Typer may carry a click of its own.
    with pytest.raises(Exception, match="No such"):
        docs.understood(command)


def test_the_manual_lists_every_guide() -> None:
    manual = ROOT / "docs" / "README.md"
    listed = {link.path for link in docs.links(manual)}
    pages = {page for folder in (".", "guides", "development") for page in (manual.parent / folder).glob("*.md")}
    assert pages - {manual} <= listed


def test_the_reference_lists_every_page_of_its_own() -> None:
    index = ROOT / "docs" / "reference" / "README.md"
    assert set(index.parent.glob("*.md")) - {index} <= {link.path for link in docs.links(index)}


def test_the_page_on_scenarios_lists_every_module() -> None:
    page = (ROOT / "docs" / "development" / "e2e.md").read_text(encoding="utf-8")
    modules = {path.stem.removeprefix("test_") for path in (ROOT / "e2e").glob("test_*.py")}
    assert set(re.findall(r"^\| `(\w+)` \| ", page.partition("\n## ")[0], re.MULTILINE)) == modules
