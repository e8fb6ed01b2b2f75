"""An order in each format of schemas, with a field of each type."""

import json

from sluice.schema.schema import Schema


def make_record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def make_closed(**properties):
    return {"type": "object", "properties": properties, "additionalProperties": False}


AVRO_ORDER = make_record(
    "Order",
    id="string",
    count="long",
    weight="float",
    paid="boolean",
    token="bytes",
    coupon=["null", "string"],
    reference=["long", "string"],
    status={"type": "enum", "name": "Status", "symbols": ["PLACED", "SHIPPED", "CANCELLED"]},
    at={"type": "long", "logicalType": "timestamp-millis"},
    opens={"type": "int", "logicalType": "time-millis"},
    amount={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    tags={"type": "array", "items": "string"},
    items={"type": "array", "items": make_record("Item", sku="string", cents="int")},
    counts={"type": "map", "values": "int"},
    customer=["null", make_record("Customer", email="string")],
    next=["null", "Order"],
)
AVRO = Schema(format="Avro", definition=json.dumps(AVRO_ORDER))
PROTOBUF = Schema(
    format="Protobuf",
    definition="""
    syntax = "proto3";
    import "google/protobuf/any.proto";
    import "google/protobuf/duration.proto";
    import "google/protobuf/struct.proto";
    import "google/protobuf/timestamp.proto";
    import "google/protobuf/wrappers.proto";
    message Order {
      enum Status { option allow_alias = true; STATUS_UNSPECIFIED = 0; STATUS_PLACED = 1; SHIPPED = 2; SENT = 2; }
      message Item { string sku = 1; uint64 cents = 2; }
      int64 order_id = 1;
      Status status = 2;
      string name = 3;
      optional bool paid = 4;
      float weight = 5;
      bytes token = 6;
      repeated Item items = 7;
      repeated Status history = 8;
      map<int32, string> notes = 9;
      map<string, Status> by_shop = 10;
      oneof payment { Item voucher = 11; double cash = 12; }
      google.protobuf.Timestamp at = 13;
      google.protobuf.Duration takes = 14;
      google.protobuf.Int32Value rank = 15;
      google.protobuf.Struct extra = 16;
      google.protobuf.Any detail = 17;
      Order next = 18;
    }
    """,
)
JSON_ORDER = make_closed(
    id={"type": "string"},
    count={"type": "integer"},
    at={"type": "string", "format": "date-time"},
    status={"enum": ["PLACED", "SHIPPED"]},
    either={"anyOf": [{"type": "integer"}, {"type": "string"}]},
    anything=True,
    customer={"$ref": "#/$defs/customer"},
    labels={"type": "object", "additionalProperties": {"type": "string"}},
    open={"type": "object", "properties": {"amount": {"type": "number"}}},
) | {"$defs": {"customer": make_closed(email={"type": ["string", "null"]})}}
JSON = Schema(format="JSONSchema", definition=json.dumps(JSON_ORDER))
