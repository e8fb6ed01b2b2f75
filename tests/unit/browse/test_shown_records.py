"""Whatever ``topic tail`` shows is found by a search, selected by its replay, and written again by ``topic produce``.

Schemas, values, keys and headers are drawn. fastavro and Google's library write the values, and judge what is written.
SLUICE_TEST_SCHEMAS draws more.
"""

import json
import math
import os
import re
import shlex
from base64 import b64decode
from collections import Counter
from contextlib import redirect_stdout
from io import BytesIO, TextIOWrapper
from random import Random

import fastavro
import numpy as np
import pytest
import typer
from google.protobuf.message_factory import GetMessageClass

from sluice.api.replay import ReplayJobSpec
from sluice.browse.search import _group_candidates, _list_needles
from sluice.browse.search_record_matching import RecordJudge
from sluice.cli.browse.record_output import RecordPrinter
from sluice.cli.main import app
from sluice.cli.replay import create
from sluice.engine.replay.assignment import build_record_rules
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.byte_prefilter import RecordSieve
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.records import Record, content_of, varint, write_batch
from sluice.plan.browse.decoding import RecordDecoder, RecordSchemas
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_input import InputFlags, RecordParser
from sluice.plan.browse.record_text import format_key, format_part
from sluice.plan.browse.search_keys import resolve_words
from sluice.plan.browse.search_progress import SearchProgress, list_replay_flags
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.browse.shell_quoting import join_for_shell
from sluice.schema.schema import Schema, compile_schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion
from sluice.worker.selection.expression_match import ExpressionMatcher
from sluice.worker.selection.key_and_header_match import RecordMatcher
from tests.unit.schema.avro_drawing import LOGICAL, PLAIN, SchemaDrawing, name_of, parse_plainly, write

DRAWS = int(os.environ.get("SLUICE_TEST_SCHEMAS", "60"))
FRAME = b"\0\0\0\0\7"
PIECES = [b"a", b"0x", b"00", b"\0", b"\x11", b"\xff", b"\xc3", b" ", b"=", b"-", b"'", b'"', b"\\", b"\n", b"null"]
PIECES += ["é".encode(), "\u202e".encode(), "\ufffd".encode()]
REPLAY = typer.main.get_command(app).commands["replay"].commands["create"]


def encode_header(name, value):
    return varint(len(name.encode())) + name.encode() + varint(-1 if value is None else len(value)) + (value or b"")


class Topic:
    """Records in one batch, and the commands that a person runs on them."""

    def __init__(self, contents, schemas=None):
        self.schemas = schemas or RecordSchemas()
        self.records = [RawRecord(0, offset, 1000, *content) for offset, content in enumerate(contents)]
        self.shown = [RecordDecoder(self.schemas).decode(record) for record in self.records]
        written = [
            Record(0, 1000, content_of(one.key, one.value, *(encode_header(*header) for header in one.headers)))
            for one in self.records
        ]
        self._batches = list(split_batches(write_batch(written, 0), "a batch"))

    def search(self, **typed):
        """The offsets that a search finds. The command that it prints has to select the same."""
        selection = resolve_words(SearchSelection(**typed), self.schemas, self.records)
        selection.check()
        selection.check_keys(self.schemas.value)
        selection.check_fields(self.schemas.value)
        whole, span = ResolvedRange(topic_id="", spans=()), PartitionSpan(0, 0, len(self.records))
        judge = RecordJudge(selection, self.schemas.value, whole)
        groups = _group_candidates(self._batches, RecordSieve(_list_needles(selection)), None)
        judged = [judge.select(group, span, None, count_only=False) for group in groups if group]
        found = [record.offset for some in judged for record in some.records]
        flags = list_replay_flags(
            whole, selection, SearchProgress(offsets=0, unjudged=sum(one.unjudged for one in judged))
        )
        assert all(join_for_shell([flag]).isprintable() and "\0" not in flag for flag in flags)
        assert self._replay(flags) == found, shlex.join(flags)
        return found

    def _replay(self, flags):
        words = ["job", "--cluster", "demo", "--source", "a", "--target", "b", "-o", "json", *flags]
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(create, "run_create", lambda request, *_, **__: requests.append(request) or 0)
            requests = []
            REPLAY.main(words, standalone_mode=False)
        rules = build_record_rules(ReplayJobSpec.model_validate(create.replay_manifest(requests[0])["spec"]), "")
        columns = scan_columns(BatchColumns.of(self._batches), "a batch")
        taken = RecordMatcher(rules).select(columns, np.ones(len(columns), np.bool_))
        if rules.expression:
            taken, _ = ExpressionMatcher(rules.expression, self.schemas.value).select(columns, taken, 0, "a batch")
        return np.flatnonzero(taken).tolist()

    def print_json(self, offset):
        with redirect_stdout(out := TextIOWrapper(BytesIO(), "utf-8")):
            RecordPrinter("json").print([self.shown[offset]])
        return out.buffer.getvalue().decode()

    def produce(self, line, **flags):
        return RecordParser(InputFlags(**flags), self.schemas, sample=self.records).parse(1, line)

    def write_again(self, offset):
        """A value as ``produce`` encodes it: from its text, and from its JSON without the bytes, as after an edit."""
        record, line = self.records[offset], self.print_json(offset)
        copy = self.produce(line, is_json=True)
        assert (copy.key, copy.value, copy.headers) == (record.key, record.value, record.headers)
        assert self.shown[offset].value.note is None
        edited = json.dumps({name: part for name, part in json.loads(line).items() if name != "valueBase64"})
        return self.produce(format_part(self.shown[offset].value)).value, self.produce(edited, is_json=True).value


def copy_word(shown):
    """The word that a shell passes on when a person copies a part: its bytes if they are shown, or else its text."""
    if found := re.fullmatch(r"(?:.* \()?(0x[0-9a-f]*)\)?", shown):
        return found[1], True
    return json.loads(shown) if shown.startswith('"') else shown, False


def draw_bytes(random):
    text = b"".join(random.choices(PIECES, k=random.randrange(4)))
    return random.choice([None, text, text, random.randbytes(random.choice([1, 4, 8]))])


@pytest.mark.parametrize("seed", range(max(1, DRAWS // 20)))
def test_any_key_header_and_value_without_a_schema(seed):
    random = Random(seed)  # noqa: S311
    headers = (tuple((random.choice(["h", "é 'x"]), draw_bytes(random)) for _ in range(n % 4)) for n in range(30))
    topic = Topic([(draw_bytes(random), draw_bytes(random), some) for some in headers])
    for record, shown in zip(topic.records, topic.shown, strict=True):
        copy = topic.produce(topic.print_json(record.offset), is_json=True)
        assert (copy.key, copy.value, copy.headers) == (record.key, record.value, record.headers)

        word, is_hex = copy_word(format_key(shown.key))
        asked = {"where": "key == null"} if record.key is None else {"keys": [word], "hex": is_hex}
        if record.key == b"":  # an empty flag is taken for an unset variable
            asked = {"keys": ["0x"], "hex": True}
        if word.startswith("0x") and not is_hex:  # a text that looks like bytes, in a topic that has bytes too
            asked = {"where": f"key == {json.dumps(word)}"}
        assert topic.search(**asked) == [one.offset for one in topic.records if one.key == record.key]
        if is_hex:
            assert topic.produce("v", key=word, hex=True).key == record.key
            begins = [one.offset for one in topic.records if (one.key or b"")[:1] == record.key[:1]]
            assert topic.search(key_prefixes=[word[:4]], hex=True) == begins

        for (name, value), (_, part) in zip(record.headers, shown.headers, strict=True):
            word, is_hex = copy_word(format_part(part))
            asked = {"headers": [f"{name}={word}"], "hex": is_hex}
            if value is None or (word.startswith("0x") and not is_hex):
                literal = json.dumps(value and value.hex())
                asked = {"where": f"{literal} in headersHex[?{json.dumps(name)}].orValue([])"}
            assert topic.search(**asked) == [one.offset for one in topic.records if (name, value) in one.headers]

        word, is_hex = copy_word(format_part(shown.value))
        if record.value:
            having = [one.offset for one in topic.records if record.value in (one.value or b"")]
            assert topic.search(text=word, hex=is_hex) == having
        if is_hex:
            assert topic.produce(word, hex=True).value == record.value


def write_literal(shown, kind):
    """The literal of CEL for a shown scalar, by the table in the guide on searching."""
    if isinstance(shown, str) and kind == "bytes":
        return 'b"' + "".join(f"\\x{byte:02x}" for byte in b64decode(shown)) + '"'
    if isinstance(shown, str) and kind in ("timestamp", "duration", "double"):
        return f"{kind}({json.dumps(shown)})"
    suffix = "u" if type(shown) is int and shown >= 2**63 else ""
    return json.dumps(shown, ensure_ascii=False) + suffix


def find_field(topic, offset, name, shown, kind):
    is_nan = (shown, kind) == ("NaN", "double")
    where = f"value.{name} != value.{name}" if is_nan else f"value.{name} == {write_literal(shown, kind)}"
    assert offset in topic.search(where=where), where


class AmbiguousDrawing(SchemaDrawing):
    """Also unions whose branches look alike in JSON, and values at the edges of their types."""

    def _type(self, depth, in_union=False):
        random = self.random
        if random.random() < 0.6:
            return super()._type(depth, in_union)
        twin = [{"name": "id", "type": {"type": "long"}}]
        kinds = [{"type": kind} for kind in PLAIN] + [dict(one) for one in LOGICAL]
        kinds += [{"type": "long", "logicalType": f"{local}timestamp-nanos"} for local in ("", "local-")]
        kinds += [{"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 9}]
        kinds += [{"type": "fixed", "name": self._name(), "size": 16, "logicalType": "uuid"}]
        kinds += [{"type": "fixed", "name": self._name(), "size": 3}, {"type": "map", "values": {"type": "long"}}]
        kinds += [{"type": "record", "name": self._name(), "fields": twin} for _ in range(2)]
        kinds += [{"type": "enum", "name": self._name(), "symbols": ["NaN", "AAAA"]} for _ in range(2)]
        if in_union or random.random() < 0.4:
            return random.choice(kinds)
        return list({name_of(branch): branch for branch in random.sample(kinds, 5)}.values())

    def _draw_scalar(self, of):
        random, logical = self.random, of.get("logicalType", "")
        if logical == "decimal":
            number = random.choice([1999, -1, 0, 10 ** of["precision"] - 1])
            return number.to_bytes((number + (number < 0)).bit_length() // 8 + 1, signed=True)
        if of["type"] == "fixed":
            return random.randbytes(of["size"])
        if of["type"] in ("float", "double"):
            return random.choice([math.nan, math.inf, -math.inf, -0.0, 0.1, 1e22, 2.0, 19.99])
        if of["type"] == "string" and not logical and random.random() < 0.5:
            return random.choice(["NaN", "AAAA", "19.99", "2013-01-01T00:00:00Z", "1s", "\n\u202e"])
        return super()._draw_scalar(of)


def name_avro_kind(of):
    logical = of.get("logicalType", "")
    if logical:
        kinds = {"decimal": "double", "uuid": "string", "time": "duration"}
        return kinds.get(logical.partition("-")[0], "timestamp")
    return {"fixed": "bytes", "float": "double"}.get(of["type"], of["type"])


@pytest.mark.parametrize("seed", range(DRAWS))
def test_any_avro_value_and_key(seed):
    drawing = AmbiguousDrawing(seed)
    parsed, text = parse_plainly(drawing.writer), json.dumps(drawing.writer)
    values = [drawing.draw_value(drawing.writer) for _ in range(3)]
    framed = [FRAME + write(parsed, value) for value in values]
    versions = (SchemaVersion(SchemaText(format="Avro", definition=text), 7, None, 1),)
    of_keys = Schema(format="Avro", definition=text, framing="Confluent", schema_id=7, versions=versions)
    of_values = Schema(
        format="Avro", definition=text, framing="Confluent", schema_id=7, versions=versions, key_framing="Confluent"
    )
    topic = Topic([(one, one, ()) for one in framed], RecordSchemas(of_values, of_keys))
    for offset, raw in enumerate(framed):
        fastavro.schemaless_reader(BytesIO(raw[5:]), parsed)
        assert topic.write_again(offset) == (raw, raw)
        key, same = format_part(topic.shown[offset].key), [at for at, one in enumerate(framed) if one == raw]
        assert topic.produce(format_part(topic.shown[offset].value), key=key).key == raw
        assert topic.search(keys=[key]) == same
        assert topic.search(keys=[f"0x{raw.hex()}"]) == same
    for field in drawing.writer["fields"]:
        of, shown = field["type"], topic.shown[0].value.data[field["name"]]
        if isinstance(of, list) and not isinstance(shown, dict | list | None):
            of = next(branch for branch in of if name_of(branch) == values[0][field["name"]][0])
        if not isinstance(shown, dict | list):
            find_field(topic, 0, field["name"], shown, shown is not None and name_avro_kind(of))


WELL_KNOWN = ["Any", "Timestamp", "Duration", "FieldMask", "Struct", "Value", "Empty", "BytesValue", "Int64Value"]
SCALARS = {
    "int32": [-1, 0, 2**31 - 1],
    "sint64": [-(2**63), 2**53 + 1],
    "uint64": [2**64 - 1, 1],
    "bool": [True, False],
    "float": [0.1, math.nan, -math.inf, 3.4028234663852886e38],
    "double": [19.99, math.nan, -0.0, 1e22],
    "string": ["", "é\n", "AAAA"],
    "bytes": [b"", b"\xff\0", b"\xfb\xef"],
    "Status": [0, 1, 2],
}
CONTENTS = {
    "Any": [{"type_url": "type.googleapis.com/shop.Parcel", "value": b"\n\3DHL"}, {}],
    "Timestamp": [{"seconds": 1_359_676_800, "nanos": 123_456_789}, {"seconds": -62_135_596_800}],
    "Duration": [{"seconds": -1, "nanos": -5}, {"nanos": 1000}, {"seconds": 10**10}],
    "FieldMask": [{"paths": ["order_id", "a.B"]}, {}],
    "Struct": [{"a": [1.5, None, {"@type": "x"}], "unknown fields": "AA=="}],
    "Value": [{"null_value": 0}, {"string_value": "NaN"}, {"number_value": 2.0}],
    "Empty": [{}],
    "BytesValue": [{"value": b"\xff"}, {}],
    "Int64Value": [{"value": 2**63 - 1}, {}],
    "Inner": [{"status": 2}, {}],
}
UNKNOWN = b"\xc0\x3e\x05"
"""Field 1000, which no drawn schema has; in proto2 it is an extension."""


def draw_protobuf(random, *, proto2):
    """A definition with each type under a drawn label, and the types by field."""
    kinds, plain, lines, choices = [*SCALARS, *CONTENTS] * 2, "optional" if proto2 else "", [], []
    for number, kind in enumerate(kinds, 1):
        name = f"google.protobuf.{kind}" if kind in WELL_KNOWN else kind
        key = random.choice(["string", "sint64", "bool"])
        start = random.choice([f"{plain} {name}", f"optional {name}", f"repeated {name}", f"map<{key}, {name}>", name])
        (choices if start == name else lines).append(f"{start} f_{number} = {number};")
    files = ("any", "timestamp", "duration", "field_mask", "struct", "empty", "wrappers")
    imports = "".join(f'import "google/protobuf/{file}.proto";' for file in files)
    extensions = "extensions 1000; extend Inner { optional int32 more = 1000; }" if proto2 else ""
    order = f"message Order {{ {' '.join(lines)} oneof one {{ {' '.join(choices)} }} }}"
    inner = f"message Inner {{ {plain} Status status = 1; {extensions} }}"
    enum = "enum Status { NEW = 0; PLACED = 1; SHIPPED = 2; }"
    fields = {f"f_{number}": kind for number, kind in enumerate(kinds, 1)}
    return f'syntax = "proto{3 - proto2}"; {imports} {order} {inner} {enum}', fields


def draw_message(random, descriptor, kinds):
    arguments = {}
    for field in descriptor.fields:
        value = random.choice((SCALARS | CONTENTS)[kinds[field.name]])
        inner = field.message_type
        key = inner.fields[0] if inner and inner.GetOptions().map_entry else None
        if inner := inner.fields[1].message_type if key else inner:
            made = GetMessageClass(inner)()
            made.update(value) if inner.name == "Struct" else made.MergeFrom(type(made)(**value))
            has_unknown_field = inner.name == "Inner" and random.random() < 0.5
            made.MergeFromString(UNKNOWN if has_unknown_field else b"")
            value = made
        if key:
            value = {{key.TYPE_STRING: "1", key.TYPE_BOOL: False}.get(key.type, -5): value}
        if random.random() < 0.7:
            arguments[field.name] = [value] * 2 if field.is_repeated and not key else value
    return GetMessageClass(descriptor)(**arguments).SerializeToString() + UNKNOWN * random.randrange(2)


@pytest.mark.parametrize("seed", range(max(2, DRAWS // 30)))
def test_any_protobuf_value(seed):
    random, searched = Random(seed), Counter()  # noqa: S311
    definition, kinds = draw_protobuf(random, proto2=seed % 2 == 1)
    schema = Schema(format="Protobuf", definition=definition)
    descriptor = compile_schema(schema.text).message
    topic = Topic([(None, draw_message(random, descriptor, kinds), ()) for _ in range(10)], RecordSchemas(schema))

    def normalize(payload):
        return GetMessageClass(descriptor).FromString(payload).SerializeToString(deterministic=True)

    literals = {"BytesValue": "bytes", "float": "double", "Timestamp": "timestamp", "Duration": "duration", "Value": ""}
    for record, shown in zip(topic.records, topic.shown, strict=True):
        assert [normalize(one) for one in topic.write_again(record.offset)] == [normalize(record.value)] * 2
        if record.offset < 3:
            for fields in (json.loads(format_part(shown.value)), shown.value.data):
                for name, value in fields.items():
                    if name in kinds and kinds[name] != "Value" and not isinstance(value, dict | list):
                        find_field(topic, record.offset, name, value, literals.get(kinds[name], kinds[name]))
                        searched[kinds[name]] += 1
    assert len(searched) > 3


@pytest.mark.parametrize(
    "raw",
    [b'{"n":[123456789012345678901234567890,"1"],"a/b":0.10000000000000000001}', b'"a"', b"1e-7", b'{"a":"\\u0000"}'],
)
def test_a_value_of_a_json_schema_keeps_its_numbers(raw):
    topic = Topic([(None, raw, ())], RecordSchemas(Schema(format="JSONSchema", definition="{}")))
    assert topic.write_again(0) == (raw.replace(b"e-7", b"e-07"),) * 2
    assert Topic([(None, None, ())]).produce(topic.print_json(0), is_json=True).value == raw


@pytest.mark.parametrize(
    ("schema", "raw"),
    [(Schema(format="JSONSchema", definition="{}"), b"null"), (Schema(format="Avro", definition='["null"]'), b"\0")],
)
def test_a_value_that_is_null_is_not_taken_for_a_tombstone(schema, raw):
    topic = Topic([(b"a", raw, ())], RecordSchemas(schema))
    assert format_part(topic.shown[0].value) == f"null (0x{raw.hex()})"
    assert topic.produce(topic.print_json(0), is_json=True).value == raw


def test_the_text_has_names_of_enums_and_branches_and_json_keeps_its_shape():
    definition = 'syntax = "proto3"; message A { S s = 1; S t = 2; } enum S { NEW = 0; SHIPPED = 2; }'
    (shown,) = Topic(
        [(None, b"\x08\2\x10\7", ())], RecordSchemas(Schema(format="Protobuf", definition=definition))
    ).shown
    assert (format_part(shown.value), shown.as_json()["value"]) == ('{"s":"SHIPPED","t":7}', {"s": 2, "t": 7})
    union = RecordSchemas(Schema(format="Avro", definition='{"type": "array", "items": ["string", "bytes"]}'))
    (shown,) = Topic([(None, b"\4\0\2a\2\2\xff\0", ())], union).shown
    assert format_part(shown.value) == '["a",{"bytes":"/w=="}]'
    assert (shown.as_json()["value"], shown.as_json()["valueTypes"]) == (["a", "/w=="], {"/1": "bytes"})
