"""The values of orders, as the source's producers write them and as the target's consumers read them."""

import io
import json

import fastavro

from harness.simulation.subjects.contracts.model import frame
from harness.simulation.subjects.contracts.registries import register_all

_ID, _AMOUNT = ({"name": name, "type": "long"} for name in ("id", "amount"))
_COUNTRY = {"name": "country", "type": "string"}
_NOTE, _COUPON = ({"name": name, "type": ["null", "string"], "default": None} for name in ("note", "coupon"))
_TOTAL = {"name": "total", "type": ["null", "long"], "default": None}


def _build_schema(*fields):
    return {"type": "record", "name": "Order", "fields": list(fields)}


_SOURCE = _build_schema(_ID, _AMOUNT, _COUNTRY, _NOTE)
_TARGETS = {
    "same": _SOURCE,
    "swapped": _build_schema(_AMOUNT, _ID, _COUNTRY, _NOTE),
    "extended": _build_schema(_ID, _AMOUNT, _COUNTRY, _NOTE, _COUPON),
    "renamed": _build_schema(_ID, _TOTAL, _COUNTRY, _NOTE),
    "shortened": _build_schema(_ID, _AMOUNT, _COUNTRY),
}


class JsonValues:
    """Values without a schema.

    Attributes:
        source_fields, target_fields: what the two Topics declare.
        conversion: the value of ``target.schema`` with which a user asks for a conversion, if one is possible.
        has_fields: whether expressions can read the values.
    """

    conversion = None
    has_fields = True

    def __init__(self):
        self.source_fields, self.target_fields = {}, {}

    def write(self, order):
        return json.dumps(order).encode()

    def read(self, value):
        return json.loads(value)


class AvroValues(JsonValues):
    """Avro without schema ids, which consumers read with the schema of their own Topic."""

    conversion = "Migrate"

    def __init__(self, target_schema):
        self._target_schema = target_schema
        self.source_fields, self.target_fields = (
            {"schema": {"format": "Avro", "definition": json.dumps(schema)}} for schema in (_SOURCE, target_schema)
        )

    def write(self, order):
        return _encode(order)

    def read(self, value):
        return _decode(self._target_schema, value)


class RegisteredValues(JsonValues):
    """Avro with schema ids, which the target's consumers look up in another registry than the source's."""

    def __init__(self, registries, source, target, *, is_declared):
        super().__init__()
        self._registry, self.has_fields = registries.elsewhere, is_declared
        [self._id] = register_all(registries.here, f"{source}-value", [json.dumps(_SOURCE)])
        register_all(registries.elsewhere, f"{target}-value", [json.dumps(_SOURCE)])
        if is_declared:
            self.conversion = "Translate"
            schema = {"format": "Avro", "framing": "Confluent", "registry": "Follow"}
            self.source_fields = self.target_fields = {"schema": schema}

    def write(self, order):
        return frame(self._id, _encode(order))[0]

    def read(self, value):
        text = self._registry.answer("GET", f"/schemas/ids/{int.from_bytes(value[1:5])}")[1].get("schema")
        return _decode(json.loads(text), value[5:]) if text else {}


def choose_values(schema, registries, source, target):
    """The values for this value of the dimension ``schema``."""
    if schema in _TARGETS:
        return AvroValues(_TARGETS[schema])
    if schema in ("other registry", "undeclared ids"):
        return RegisteredValues(registries, source, target, is_declared=schema == "other registry")
    return JsonValues()


def _encode(order):
    fastavro.schemaless_writer(stream := io.BytesIO(), _SOURCE, order)
    return stream.getvalue()


def _decode(schema, payload):
    """The order, which has no fields if a consumer fails to read it."""
    try:
        return fastavro.schemaless_reader(io.BytesIO(payload), schema)
    except EOFError, IndexError, ValueError:
        return {}
