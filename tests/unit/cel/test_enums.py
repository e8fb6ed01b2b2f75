"""Enums compare by name and by number. In all else they stay a number (Protobuf) or a string (Avro)."""

import json
from datetime import UTC, datetime, timedelta
from functools import cache
from io import BytesIO

import fastavro
import pytest
from google.protobuf import json_format
from google.protobuf.message_factory import GetMessageClass

from sluice.cel.expressions import compile_cel, compile_cel_value
from sluice.cel.operations import NotEvaluatedError
from sluice.schema.avro import AvroSchema
from sluice.schema.protobuf import ProtobufSchema
from sluice.schema.schema_text_and_versions import SchemaText
from sluice.schema.tagged_values import AvroEnum, ProtobufEnum
from sluice.schema.time_units import TimeCount

PROTO = """
syntax = "proto3";
message Order {
  enum Status { option allow_alias = true; NEW = 0; PLACED = 1; SHIPPED = 2; SENT = 2; DELIVERED = 3; }
  message Line { Status status = 1; }
  Status status = 1;
  repeated Status history = 2;
  map<string, Status> parcels = 3;
  repeated Line lines = 4;
  optional Status before = 5;
}
"""
STATUS = {"type": "enum", "name": "Status", "symbols": ["NEW", "PLACED", "SHIPPED", "DELIVERED"]}
LINE = {"type": "record", "name": "Line", "fields": [{"name": "status", "type": "Status"}]}
AVRO_FIELDS = {
    "status": STATUS,
    "history": {"type": "array", "items": "Status"},
    "parcels": {"type": "map", "values": "Status"},
    "lines": {"type": "array", "items": LINE},
    "before": ["null", "Status"],
}
ORDER = {
    "status": "SHIPPED",
    "history": ["NEW", "PLACED", "SHIPPED"],
    "parcels": {"a": "DELIVERED"},
    "lines": [{"status": "NEW"}],
    "before": "PLACED",
}


def write_avro(fields, value):
    schema = {"type": "record", "name": "Order", "fields": [{"name": name, "type": of} for name, of in fields.items()]}
    fastavro.schemaless_writer(payload := BytesIO(), schema, value)
    return AvroSchema(SchemaText(format="Avro", definition=json.dumps(schema))), payload.getvalue()


@cache
def write_order(kind):
    if kind == "Avro":
        return write_avro(AVRO_FIELDS, ORDER)
    schema = ProtobufSchema(SchemaText(format="Protobuf", definition=PROTO))
    return schema, json_format.ParseDict(ORDER, GetMessageClass(schema.message)()).SerializeToString()


def select(kind, text, payload=None):
    schema, order = write_order(kind)
    return compile_cel(text).evaluate({"value": schema.make_reader(schema)(payload or order)})


def migrate(text, schema, payload):
    return compile_cel_value(text).evaluate({"value": schema.read_exactly(payload)})


@pytest.mark.parametrize("kind", ["Avro", "Protobuf"])
@pytest.mark.parametrize(
    "text",
    [
        "value.status == 'SHIPPED' && 'SHIPPED' == value.status && !(value.status != 'SHIPPED')",
        "value.status != 'PLACED' && value.status != 'shipped' && value.status != '2' && value.status != null",
        "value.status == 2 && 2u == value.status && value.status == 2.0 && value.status != 1 && value.before != true",
        "value.status in ['NEW', 'SHIPPED'] && value.status in [1, 2] && value.status in [0, 'SHIPPED']",
        "!(value.status in ['NEW', 'PLACED']) && !(value.status in [0, 1]) && !(value.before in [true])",
        "'PLACED' in value.history && 2 in value.history && 0 in value.history && value.before in value.history",
        "!('DELIVERED' in value.history) && !(3 in value.history) && 'SHIPPED' in ['x', value.status]",
        "value.history == ['NEW', 1, 'SHIPPED'] && value.parcels == {'a': 'DELIVERED'} && value.parcels.a == 3",
        "value.lines.exists(line, line.status == 'NEW') && value.history.filter(one, one != 'NEW').size() == 2",
        "value.?before.orValue('NEW') == 'PLACED' && value.?before == optional.of(1) && dyn(value.status) == 'SHIPPED'",
        "value.status in {'SHIPPED': 0} && value.status in {2: 0} && !(value.status in {'NEW': 0})",
        "{'SHIPPED': 7}[value.status] == 7 && {1: 8}[value.before] == 8 && !{true: 0}[?value.before].hasValue()",
        "value.status > 1 && value.status <= 2 && 3 > value.status && value.status < 2.5",
        "value.status == value.history[2] && value.status != value.before",
        "enumName(value.status) == 'SHIPPED' && value.status.enumName().startsWith('SH')",
    ],
)
def test_an_enum_compares_by_name_and_by_number(kind, text):
    assert select(kind, text) is True


@pytest.mark.parametrize(
    "text",
    [
        "type(value.status) == int && string(value.status) == '2' && int(value.status) == 2 && -value.status == -2",
        "value.status + 1 == 3 && value.status * value.status == 4 && value.status / 4.0 == 0.5",
        "value.history.sum() == 3 && ['a', 'b', 'c'][value.status] == 'c' && {value.status: 1} == {2: 1}",
        "value.status > value.before && value.status < 'DELIVERED' && 'PLACED' < value.status",
        "value.status == 'SENT' && value.status in ['SENT'] && {'SENT': true}[value.status]",
    ],
)
def test_a_protobuf_enum_is_its_number_in_all_else(text):
    assert select("Protobuf", text) is True


@pytest.mark.parametrize(
    "text",
    [
        "type(value.status) == string && string(value.status) == 'SHIPPED' && size(value.status) == 7",
        "value.status + '!' == 'SHIPPED!' && value.status.lowerAscii() == 'shipped' && value.status.matches('^S')",
        "value.history.join(',') == 'NEW,PLACED,SHIPPED' && {value.status: 1} == {'SHIPPED': 1}",
        "value.status > 'DELIVERED' && value.status > value.parcels.a && 'a SHIPPED b'.contains(value.status)",
    ],
)
def test_an_avro_enum_is_its_name_in_all_else(text):
    assert select("Avro", text) is True


def test_a_number_that_the_enum_lacks_has_no_name():
    newer = b"\x08\x09"
    assert select("Protobuf", "value.status == 9 && value.status != 'NEW' && value.status > 'DELIVERED'", newer)
    with pytest.raises(NotEvaluatedError, match="enumName was called with a value that is invalid"):
        select("Protobuf", "enumName(value.status) == ''", newer)


def test_an_enum_has_no_order_against_a_name_that_it_lacks():
    with pytest.raises(NotEvaluatedError, match=r"^the enum Order\.Status is compared with a name that isn't"):
        select("Protobuf", "value.status < 'secret'")


def test_the_number_of_an_avro_enum_is_its_position_in_the_current_version():
    old, payload = write_order("Avro")
    current, _ = write_avro(AVRO_FIELDS | {"status": STATUS | {"symbols": ["DRAFT", *STATUS["symbols"]]}}, ORDER)
    value = current.make_reader(old)(payload)
    assert compile_cel("value.status == 'SHIPPED' && value.status == 3").evaluate({"value": value})


@pytest.mark.parametrize(("kind", "tagged"), [("Avro", AvroEnum), ("Protobuf", ProtobufEnum)])
def test_an_enum_keeps_its_name_on_its_way_through_an_expression(kind, tagged):
    text = "[value.status, true ? value.parcels['a'] : 0, value.?before.orValue(0)] + value.lines.map(x, x.status)"
    result = migrate(text, *write_order(kind))
    assert [(type(one), one.name, one.number) for one in result] == [
        (tagged, name, number) for name, number in (("SHIPPED", 2), ("DELIVERED", 3), ("PLACED", 1), ("NEW", 0))
    ]


def test_a_time_keeps_its_unit_until_an_expression_computes_with_it():
    names = {"at": "Timestamp", "opens": "MicroTime"}
    fields = {field: {"type": "long", "connect.name": f"io.debezium.time.{name}"} for field, name in names.items()}
    written = write_avro(fields, {"at": 1_793_491_200_123, "opens": 90_000_000})
    text = "[value.at, value.at / 1 + 1, value.at > 5 && value.at == 1793491200123, timestamp(value.at)]"
    kept, computed, compared, time = migrate(text, *written)
    assert (type(kept), kept.unit, kept) == (TimeCount, "timestamp-millis", 1_793_491_200_123)
    assert (type(computed), compared, time) == (int, True, datetime(2026, 11, 1, 0, 0, 0, 123_000, UTC))
    assert migrate("duration(value.opens)", *written) == timedelta(seconds=90)
    with pytest.raises(NotEvaluatedError, match="timestamp was called with a value that is invalid"):
        migrate("timestamp(value.opens)", *written)
