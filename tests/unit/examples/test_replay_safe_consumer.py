"""The guide on replay-safe consumers quotes the example exactly, and no bad value makes the example crash."""

import json
import runpy
import textwrap

import pytest
import yaml

from harness.manual.docs import ROOT, blocks

EXAMPLE = ROOT / "examples" / "replay-safe-consumer"
GUIDE = (ROOT / "docs" / "guides" / "replay-safe-consumers.md").read_text(encoding="utf-8")
ORDER = {"customer": "store-1", "sequence": 1, "article": "chair", "address": "Dock 1"}


def test_each_python_block_of_the_guide_is_part_of_the_program() -> None:
    program = (EXAMPLE / "billing.py").read_text(encoding="utf-8")
    quoted = blocks(GUIDE, "python")
    assert quoted
    for block in quoted:
        # A function has to be quoted up to its end, which two empty lines follow.
        forms = [f"\n{block}\n\n"] if block.startswith("def ") else [f"\n{block}", textwrap.indent(block, "    ")]
        assert any(form in program for form in forms), block


def test_the_guides_consumer_group_is_that_of_the_example() -> None:
    (quoted,) = map(yaml.safe_load, blocks(GUIDE, "yaml"))
    objects = yaml.safe_load_all((EXAMPLE / "objects.yaml").read_text(encoding="utf-8"))
    (group,) = (body for body in objects if body["kind"] == "ConsumerGroup")
    assert quoted["spec"].items() <= group["spec"].items()


@pytest.mark.parametrize(
    "value",
    [
        None,
        b"\xff",
        b"[]",
        b"{}",
        pytest.param(b"[" * 100_000, id="deeply nested"),
        *(
            json.dumps(ORDER | change).encode()
            for change in ({"sequence": 2**63}, {"sequence": "1"}, {"customer": "\ud800"}, {"article": ["chair"]})
        ),
    ],
)
def test_a_bad_value_is_an_invalid_order_and_no_crash(value: bytes | None) -> None:
    billing = runpy.run_path(str(EXAMPLE / "billing.py"))
    with pytest.raises(billing["InvalidOrder"]):
        billing["parse_order"](value)


def test_a_field_that_a_newer_producer_adds_is_ignored() -> None:
    parse_order = runpy.run_path(str(EXAMPLE / "billing.py"))["parse_order"]
    assert vars(parse_order(json.dumps(ORDER | {"gift": True}).encode())) == ORDER
