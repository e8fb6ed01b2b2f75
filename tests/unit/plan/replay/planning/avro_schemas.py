"""Avro schemas of orders, as a registry returns them."""

import json

from sluice.schema.schema_text_and_versions import SchemaText
from tests.unit.worker.selection.values import order


def avro(*fields, **types):
    return SchemaText(format="Avro", definition=json.dumps(order(*fields, **types)))
