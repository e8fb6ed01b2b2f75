"""Records and expected results for each example of an expression in the manual, which run through a worker's code.

Choose values that would show a loss: 1999 cents rather than 700, and enums whose numbers differ.
"""

import json
from dataclasses import dataclass
from decimal import Decimal
from io import BytesIO
from typing import Any

import fastavro
import numpy as np
from google.protobuf import json_format, message_factory

from sluice.cel.operations import NotEvaluatedError
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.compression import NONE
from sluice.schema.schema import Schema, VersionMapping, compile_schema
from sluice.worker.selection.expression_match import ExpressionMatcher
from sluice.worker.selection.record_rules import ExpressionRule
from sluice.worker.selection.schema_conversion import RecordConverter
from tests.unit.kafka.records.sample_batches import build_batch, read_single_batch
from tests.unit.worker.selection.values import encode, order

FAILS = "fails"
"""The result for a record that the expression can't be evaluated for, or that is invalid in a migration."""
NOVEMBER = 1_793_491_200_000
"""2026-11-01T00:00:00Z"""
JSON = Schema(format="JSONSchema", definition="{}")


def avro(**types):
    return Schema(format="Avro", definition=json.dumps(order(**types)))


def with_status(*names):
    values = " ".join(f"{name} = {number};" for number, name in enumerate(names))
    return Schema(
        format="Protobuf",
        definition=f'syntax = "proto3"; message Order {{ Status status = 1; }} enum Status {{ {values} }}',
    )


def _find_class(schema):
    return message_factory.GetMessageClass(compile_schema(schema.text).message)


def _write(schema, value):
    if schema.format == "Protobuf":
        return json_format.ParseDict(value, _find_class(schema)()).SerializeToString()
    return encode(json.loads(schema.definition), value) if schema.format == "Avro" else json.dumps(value).encode()


def _read(schema, payload):
    if schema.format == "Protobuf":
        return json_format.MessageToDict(_find_class(schema).FromString(payload))
    if schema.format == "Avro":
        return fastavro.schemaless_reader(BytesIO(payload), json.loads(schema.definition), return_record_name=True)
    return json.loads(payload)


def _make_columns(schema, value, key=None, headers=(), time=NOVEMBER):
    row = key, None if value is None else _write(schema, value), list(headers), time
    return scan_columns(BatchColumns.of([read_single_batch(build_batch([row], NONE))]), "t-0")


@dataclass
class Selects:
    """A record at offset 0, and whether it is selected. ``within``: a whole expression, with … for the example."""

    value: Any
    result: bool | str
    schema: Schema = JSON
    key: bytes | None = None
    headers: tuple = ()
    time: int = NOVEMBER
    partition: int = 0
    within: str = "…"

    def run(self, text):
        matcher = ExpressionMatcher(ExpressionRule(self.within.replace("…", text), False, "Fail"), self.schema)
        columns = _make_columns(self.schema, self.value, self.key, self.headers, self.time)
        ((_, result),) = matcher.judge(columns, np.ones(1, np.bool_), self.partition)
        return FAILS if isinstance(result, NotEvaluatedError) else result


@dataclass
class Migrates:
    """A value, and what another library reads after its migration. ``within`` is as in `Selects`."""

    value: Any
    result: Any
    source: Schema = JSON
    target: Schema = JSON
    within: str = "…"

    def run(self, text):
        mapping = VersionMapping(version=1, by="Expression", cel=self.within.replace("…", text))
        converter = RecordConverter(self.source, self.target, (mapping,))
        written, wrong = converter.convert(_make_columns(self.source, self.value), np.ones(1, np.bool_), 0)
        return FAILS if wrong else _read(self.target, written.data[written.values[0] : written.count_at[0]])


def above(field, limit, step=1):
    return [Selects({field: limit + step}, True), Selects({field: limit}, False)]


def equals(text, other):
    """Cases for a constant, which a field of JSON has as text."""
    return [Selects({"a": one}, one == text, within="string(…) == value.a") for one in (text, other)]


MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}
CENTS, TOTAL, EXACT_TOTAL = avro(id="long", cents="long"), avro(id="long", total="double"), avro(id="long", total=MONEY)
PAYMENT, AS_TOTAL = {"id": 7, "cents": 1999}, "{'id': 7, 'total': …}"
STATUS, RENUMBERED = with_status("NEW", "PAID", "SHIPPED"), with_status("UNSPECIFIED", "NEW", "PAID", "SHIPPED")
MILLIS, MICROS = (avro(at={"type": "long", "connect.name": f"io.debezium.time.{n}Timestamp"}) for n in ("", "Micro"))
DAYS = avro(day={"type": "int", "connect.name": "io.debezium.time.Date"})
FROM_NOVEMBER = "… >= timestamp('2026-11-01T00:00:00Z')"
NANOS = avro(at={"type": "long", "logicalType": "timestamp-nanos"})
EVENTS = Schema(
    format="Avro",
    definition=json.dumps([order(id="long") | {"name": f"shop.{name}"} for name in ("Created", "Deleted")]),
)
NOTED = avro(note=["null", "string"])
AMOUNTS = [*above("amount", 100, 0.01), Selects({"amount": None}, False), Selects({}, False)]
NOT_SHIPPED = [Selects({"status": name}, name != "SHIPPED", STATUS) for name in ("NEW", "PAID", "SHIPPED")]

EXAMPLES = {
    # Selections
    "value.a > 1": above("a", 1, 0.5),
    "value.amount > 500.0": above("amount", 500, 0.01),
    "value.dep_delay > 600": [*above("dep_delay", 600), Selects({"dep_delay": None}, FAILS)],
    "value.carrier == 'UA'": [Selects({"carrier": "UA"}, True), Selects({"carrier": "AA"}, False)],
    "!(partition == 1 && offset in [0])": [Selects({}, False, partition=1), Selects({}, True, partition=2)],
    "value != null && has(value.amount) && value.amount > 100 && key != null && key.startsWith('customer-')": [
        Selects({"amount": 100.01}, True, key=b"customer-1"),
        Selects({"amount": 100.01}, False, key=b"shop-1"),
        Selects({"amount": 100.01}, False),
        *(Selects(value, False, key=b"customer-1") for value in (None, {}, {"amount": None}, {"amount": 100})),
    ],
    "has(value.amount) && value.amount > 100": AMOUNTS,
    "value.?amount.orValue(0) > 100": AMOUNTS,
    "has(value.coupon) && value.coupon != ''": [Selects({"coupon": None}, True), Selects({}, False)],
    "has(value.coupon) && value.coupon != null && value.coupon != ''": [
        Selects({"coupon": "SAVE10"}, True),
        *(Selects(value, False) for value in ({}, {"coupon": None}, {"coupon": ""})),
    ],
    "has(value.coupon) ? value.coupon : 'none'": [
        Selects({"coupon": None}, False, within="(…) == 'none'"),
        Selects({}, True, within="(…) == 'none'"),
    ],
    "has(value.amount)": [Selects({"amount": None}, True), Selects({}, False)],
    "has(value.note)": [Selects({"note": None}, True, NOTED), Selects({}, False)],
    "value.note != null": [Selects({"note": ""}, True, NOTED), Selects({"note": None}, False, NOTED)],
    'value.note == ""': [Selects({"note": note}, not note, avro(note="string")) for note in ("", " ")],
    "value == null": [Selects(None, True), Selects({}, False)],
    "key == null": [Selects({}, True), Selects({}, False, key=b"")],
    'valueText.contains("Lisbon")': [Selects({"to": "Lisbon"}, True), Selects(None, False)],
    "timestamp >= timestamp('2026-11-01T00:00:00Z')": [Selects({}, True), Selects({}, False, time=NOVEMBER - 1)],
    "getHours('Europe/Berlin')": [Selects({}, hour == 1, within=f"timestamp.… == {hour}") for hour in (0, 1)],
    "dyn(value).id == 17": [Selects({"id": 17}, True), Selects({"id": "17"}, False)],
    "value.status != 'SHIPPED'": NOT_SHIPPED,
    "value.status != 2": NOT_SHIPPED,
    "value.id == '17'": [Selects({"id": "17"}, True), Selects({"id": 17}, False)],
    "value.id != '17'": [Selects({"id": "17"}, False), Selects({"id": 17}, True)],
    "string(value.id) == '17'": [Selects({"id": "17"}, True), Selects({"id": 17}, True), Selects({"id": 1}, False)],
    # Values
    "timestamp('2013-02-01T14:00:00Z')": equals("2013-02-01T14:00:00+00:00", "2013-02-01T15:00:00+00:00"),
    "duration('3600.5s')": equals("3600.5s", "3600s"),
    "double('Infinity')": equals("inf", "-inf"),
    "string(timestamp)": [Migrates({}, "2026-11-01T00:00:00+00:00")],
    "string(value.at)": [Migrates({"at": 10**9 + 7}, "1970-01-01T00:00:01.000000007+00:00", NANOS)],
    "enumName(value.status)": [Migrates({"status": "PAID"}, "PAID", STATUS)],
    "value.n * 1.2": [Migrates({"n": 2}, 2.4)],
    'headers[?"error"].orValue("").contains("Timeout")': [
        Selects({}, True, headers=(("error", b"java.net.SocketTimeoutException: no answer"),)),
        Selects({}, False, headers=(("error", b"connection refused"),)),
        Selects({}, False, headers=(("note", b"Timeout"),)),
        Selects({"error": "Timeout"}, False),
    ],
    # Migrations
    "{'id': value.id, 'total': value.cents / 100.0}": [
        Migrates(PAYMENT, {"id": 7, "total": 19.99}, CENTS, TOTAL),
        Migrates(PAYMENT, {"id": 7, "total": Decimal("19.99")}, CENTS, EXACT_TOTAL),
        Migrates({"id": 7, "cents": 5}, {"id": 7, "total": Decimal("0.05")}, CENTS, EXACT_TOTAL),
    ],
    "value.cents / 100.0": [Migrates(PAYMENT, 19.99, CENTS)],
    "value.cents / 100": [
        *(Selects(PAYMENT, whole == 19, CENTS, within=f"… == {whole}") for whole in (19, 20)),
        *(Migrates(PAYMENT, FAILS, CENTS, target, AS_TOTAL) for target in (TOTAL, EXACT_TOTAL, JSON)),
    ],
    "value.cents / 100 > 19.5": [Selects(PAYMENT, False, CENTS), Selects({**PAYMENT, "cents": 2000}, True, CENTS)],
    "int(value.total * 100)": [Migrates({"id": 7, "total": Decimal("19.99")}, 1998, EXACT_TOTAL)],
    "int(value.total * 100 + (value.total < 0.0 ? -0.5 : 0.5))": [
        Migrates({"id": 7, "total": Decimal(cents) / 100}, cents, EXACT_TOTAL) for cents in (1999, -1999)
    ],
    "int(value.cents / 100)": [Migrates(PAYMENT, {"id": 7, "total": 19.0}, CENTS, TOTAL, AS_TOTAL)],
    "{'status': {'NEW': 'OPEN', 'PAID': 'SETTLED'}[value.status]}": [
        Migrates({"status": "PAID"}, {"status": "SETTLED"}, STATUS, with_status("UNSPECIFIED", "OPEN", "SETTLED")),
        Migrates({"status": "SHIPPED"}, FAILS, STATUS),
    ],
    "{'status': int(value.status)}": [Migrates({"status": "PAID"}, {"status": "NEW"}, STATUS, RENUMBERED)],
    "int(value.status)": [Migrates({"status": "SHIPPED"}, 2, STATUS)],
    "{'at': value.at}": [Migrates({"at": NOVEMBER + 123}, {"at": NOVEMBER * 1000 + 123_000}, MILLIS, MICROS)],
    "int(value.at)": [Migrates({"at": NOVEMBER + 123}, {"at": NOVEMBER + 123}, MILLIS, MICROS, "{'at': …}")],
    "timestamp(value.at)": [Migrates({"at": NOVEMBER}, {"at": NOVEMBER * 1000}, MILLIS, MICROS, "{'at': …}")],
    "timestamp(value.at / 1000)": [
        Selects({"at": at}, at == NOVEMBER, MILLIS, within=FROM_NOVEMBER) for at in (NOVEMBER, NOVEMBER - 1)
    ],
    "timestamp(value.day * 86400)": [
        Selects({"day": NOVEMBER // 86_400_000 - back}, not back, DAYS, within=FROM_NOVEMBER) for back in (0, 1)
    ],
    "string(value.cents / 100)": [
        Migrates(PAYMENT, {"id": 7, "total": Decimal("19.00")}, CENTS, EXACT_TOTAL, AS_TOTAL)
    ],
    "{'shop.Deleted': {'id': value.id}}": [Migrates({"id": 7}, ("shop.Deleted", {"id": 7}), JSON, EVENTS)],
    **{
        f'headers[?"{name}"].orValue("").{test}("REASON")': [
            Selects({}, True, headers=((name, matching),)),
            Selects({}, False, headers=((name, b"shop.Other"),)),
            Selects({}, False),
        ]
        for name, test, matching in (
            ("x-exception-stacktrace", "contains", b"a.Wrapper\nCaused by: REASON: no"),
            ("__streams.errors.exception", "startsWith", b"REASON: no"),
            ("sluice-dead-letter-reason", "contains", b"it is invalid: REASON"),
        )
    },
}
