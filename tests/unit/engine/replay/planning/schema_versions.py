"""Versions of a schema, and the specs of replays that read or migrate them."""

import json

from tests.unit.worker.selection.values import order

NOTE = {"name": "note", "type": "string", "default": ""}
CENTS, FIRST, SECOND = order(cents="long"), order(id="long"), order(NOTE, id="long")
FOLLOW = {"format": "Avro", "framing": "Confluent", "registry": "Follow"}
MIGRATE = {"topic": "target", "schema": "Migrate"}


def list_versions(definitions):
    *earlier, current = ({"id": id_, "definition": json.dumps(one)} for id_, one in definitions.items())
    named = {"schemaId": current["id"], "definition": current["definition"], "versions": earlier}
    return {"format": "Avro", "framing": "Confluent", **named}


def register(registry, subject, *definitions):
    for one in definitions:
        assert registry.answer("POST", f"/subjects/{subject}/versions", {"schema": json.dumps(one)})[0] == 200
