"""The manifests and commands of a guide, so that a test runs what the page tells people to run."""

from collections.abc import Mapping
from typing import Any

import yaml

from harness.manual.docs import ROOT, blocks


def text_of(guide: str) -> str:
    """A page of ``docs/guides``."""
    return (ROOT / "docs" / "guides" / guide).read_text(encoding="utf-8")


def manifests(guide: str, replaced: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """Complete objects in a guide's YAML by ``Kind/name``, after texts like names and addresses are ``replaced``."""
    found = [body for block in blocks(_adapt(guide, replaced), "yaml") for body in yaml.safe_load_all(block)]
    return {f"{body['kind']}/{body['metadata']['name']}": body for body in found if "metadata" in body}


def find_block(guide: str, replaced: Mapping[str, str], language: str, words: str) -> str:
    """The only code block in this language that contains ``words``, after texts are ``replaced``."""
    found = [block for block in blocks(_adapt(guide, replaced), language) if words in block]
    assert len(found) == 1, f"{guide} has {len(found)} blocks with {words!r}"
    return found[0]


def find_spec(guide: str, replaced: Mapping[str, str], words: str) -> dict[str, Any]:
    """The fields of a spec that a guide shows without the rest of their object."""
    spec: dict[str, Any] = yaml.safe_load(find_block(guide, replaced, "yaml", words))["spec"]
    return spec


def _adapt(guide: str, replaced: Mapping[str, str]) -> str:
    text = text_of(guide)
    for old, new in replaced.items():
        assert old in text, f"{guide} has no {old!r} any more"
        text = text.replace(old, new)
    return text
