"""Avro schemas for the tests of versions and registries."""

import json

ID = {"name": "id", "type": "int"}
NOTE = {"name": "note", "type": ["null", "string"], "default": None}
PRICE = {"name": "price", "type": "shop.Money"}
MONEY = json.dumps(
    {"type": "record", "name": "Money", "namespace": "shop", "fields": [{"name": "cents", "type": "long"}]}
)
ACCEPTED = ("True", "SchemaAccepted")


def make_order(*fields):
    return json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields})


def make_money(scale):
    amount = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": scale}
    return make_order({"name": "amount", "type": amount})
