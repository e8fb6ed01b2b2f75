"""The versions of an order's Avro schema, Confluent's framing, and partitioners, as other libraries have them."""

import hashlib
import io
import json
import uuid
import zlib
from decimal import Decimal
from functools import cache, reduce

import fastavro
from fastavro.read import SchemaResolutionError
from kafka.partitioner.default import murmur2

ID_HEADER = "__value_schema_id"
PLACES = ("front", "header", "GUID in header")
_FEW, _MORE = ["NEW", "SHIPPED", "CANCELLED"], ["NEW", "CANCELLED", "SHIPPED", "PAID"]
_NOTE = {"name": "note", "type": ["null", "string"]}


def _build_order(symbols, *added, scale=2):
    status = {"name": "status", "type": {"type": "enum", "name": "Status", "symbols": symbols}}
    amount = {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": scale}}
    return {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *added, status, amount]}


SHAPES = {
    "first": _build_order(_FEW),
    "noted": _build_order(_FEW, _NOTE | {"default": None}),
    "reordered": _build_order(_MORE, _NOTE | {"default": None}),
    "strict": _build_order(_MORE, _NOTE),
    "regional": _build_order(_FEW, {"name": "region", "type": "string"}),
    "rescaled": _build_order(_FEW, scale=3),
}
"""Each of the first four reads the one before it, but "strict" doesn't read "first". Several parse another's bytes."""
TEXTS = {name: json.dumps(schema) for name, schema in SHAPES.items()}
KEY_TEXTS = [
    json.dumps({"type": "record", "name": name, "fields": [{"name": "name", "type": "string"}]})
    for name in ("Customer", "Client")
]
_PARSED = {name: fastavro.parse_schema(schema) for name, schema in SHAPES.items()}


def find_shape(text):
    """The name of a definition, however a registry has rewritten it."""
    return next((name for name, schema in SHAPES.items() if schema == json.loads(text)), None)


def list_fields(shape):
    return [field["name"] for field in SHAPES[shape]["fields"]]


def make_order(shape, number):
    symbols = SHAPES[shape]["fields"][-2]["type"]["symbols"]
    order = {"id": number, "status": symbols[number % len(symbols)], "amount": Decimal(number % 11) / 4}
    order |= {"note": f"note {number}" if number % 5 else None, "region": "eu"}
    return {name: order[name] for name in list_fields(shape)}


def encode(shape, order):
    fastavro.schemaless_writer(stream := io.BytesIO(), _PARSED[shape], order)
    return stream.getvalue()


def decode(shape, payload, reader=None):
    """The order as a consumer with the shape ``reader`` gets it; None if it gets none."""
    stream = io.BytesIO(payload)
    try:
        order = fastavro.schemaless_reader(stream, _PARSED[shape], reader and _PARSED[reader])
    except SchemaResolutionError, EOFError, IndexError, ValueError:
        return None
    return None if stream.read() else order


@cache
def can_read(reader, writer):
    """fastavro rescales decimals, and Java doesn't: the manual counts another scale as breaking."""
    orders = (decode(writer, encode(writer, make_order(writer, number)), reader) for number in range(4))
    return all(orders) and (reader == "rescaled") == (writer == "rescaled")


def is_compatible(new, old, compatibility):
    backward, forward = can_read(new, old), can_read(old, new)
    return {"Forward": forward, "Full": backward and forward, "None": True}.get(compatibility, backward)


def make_guid(schema_id):
    """The GUID that the stand-in for a registry gives."""
    return str(uuid.UUID(int=schema_id << 64 | 0xABC))


def frame(schema_id, payload, place="front"):
    """A value, and its headers."""
    name = b"\1" + uuid.UUID(make_guid(schema_id)).bytes if "GUID" in place else b"\0" + schema_id.to_bytes(4)
    return (name + payload, ()) if place == "front" else (payload, ((ID_HEADER, name),))


def unframe(record):
    """The id that a record names, its payload, and whether the id is in a header."""
    if (name := dict(record.headers).get(ID_HEADER)) is None:
        return int.from_bytes(record.value[1:5]), record.value[5:], False
    return int.from_bytes(name[1:9]), record.value, True


def make_key(schema_id, customer):
    """A key of `KEY_TEXTS`; the customer's name is short."""
    return frame(schema_id, bytes([2 * len(customer)]) + customer.encode())[0]


def _hash_as_sarama(key):
    hashed = reduce(lambda so_far, byte: (so_far ^ byte) * 16777619 % 2**32, key, 2166136261)
    return abs(int.from_bytes(hashed.to_bytes(4), signed=True))


HASHES = {
    "Murmur2": cache(lambda key: murmur2(key) & 0x7FFFFFFF),
    "CRC32": zlib.crc32,
    "FNV1a": _hash_as_sarama,
    "Custom": lambda key: int.from_bytes(hashlib.sha256(key).digest()),
}


def list_records(kafka, name):
    """The committed records of a topic, each after its partition."""
    topic = kafka.topics.get(name)
    if not topic:
        return []
    return [(partition.index, record) for partition in topic.partitions for record in partition.records()]
