"""The operator can read every value that a pattern of a CRD lets in."""

from __future__ import annotations

import re
from pathlib import Path

CRDS = Path(__file__).parents[3] / "crds"


def test_no_pattern_has_a_class_that_is_ascii_in_the_api_server_and_unicode_in_pydantic() -> None:
    patterns = [line for crd in CRDS.glob("*.yaml") for line in re.findall(r"^ *pattern: .*", crd.read_text(), re.M)]
    assert patterns
    assert not [pattern for pattern in patterns if re.search(r"\\[sSWDb]", pattern)]
