"""Avro's own JSON names the branch of each union, and ``topic produce`` takes that too."""

import json

from sluice.plan.browse.avro_notation import encode_avro
from sluice.schema.schema import compile_schema
from sluice.schema.schema_text_and_versions import SchemaText


def encode(branch, value):
    return encode_avro(compile_schema(SchemaText(format="Avro", definition=json.dumps(["null", branch]))), value)


def test_an_optional_value_may_have_its_branch_around_it():
    assert encode("string", {"string": "x"}) == encode("string", "x") == b"\x02\x02x"
    assert encode("long", {"long": 3}) == b"\x02\x06"


def test_an_optional_map_keeps_a_key_that_is_the_name_of_its_branch():
    maps = {"type": "map", "values": {"type": "map", "values": "long"}}
    assert encode(maps, {"map": {}}) == b"\x02\x02\x06map\x00\x00"
