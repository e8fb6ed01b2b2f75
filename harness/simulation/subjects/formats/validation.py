"""Copies that validate values of two versions, in each format, with imports."""

import itertools
import json
from typing import NamedTuple

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import ID_HEADER, frame, list_records, make_guid
from harness.simulation.subjects.replays.episodes import DEATHS, KEEP, apply_topic, run_replay


class Version(NamedTuple):
    """The fields of one version of a schema, and values that it takes and refuses."""

    fields: dict
    valid: bytes
    invalid: bytes


def _in_json(price, valid, invalid):
    properties = {"price": {"$ref": "price.json"}, "at": {"type": "string", "format": "date-time"}}
    definition = json.dumps({"type": "object", "properties": properties})
    return Version({"definition": definition, "imports": {"price.json": json.dumps({"type": price})}}, valid, invalid)


def _in_avro(price_fields, valid, invalid):
    order = {"type": "record", "name": "shop.Order", "fields": [{"name": "price", "type": "shop.Price"}]}
    price = {"type": "record", "name": "shop.Price", "fields": [{"name": "cents", "type": "int"}, *price_fields]}
    return Version({"definition": json.dumps(order), "imports": {"shop.Price": json.dumps(price)}}, valid, invalid)


def _in_protobuf(message):
    """The valid value has 200 cents, which aren't UTF-8 as the text of a Note. The invalid one ends too early."""
    head = 'syntax = "proto3"; package shop;'
    definition = (
        f'{head} import "price.proto"; message Note {{ string text = 1; }} message {message} {{ Price price = 1; }}'
    )
    imports = {"price.proto": f"{head} message Price {{ int32 cents = 1; }}"}
    fields = {"definition": definition, "imports": imports, "message": f"shop.{message}"}
    return Version(fields, b"\x0a\x03\x08\xc8\x01", b"\x0a\x05\x08")


_VERSIONS = {
    "JSONSchema": (
        _in_json("integer", b'{"price": 1}', b'{"price": 1.5}'),
        _in_json("number", b'{"price": 1.5}', b'{"price": "low"}'),
    ),
    "Avro": (
        _in_avro([], b"\x02", b"\x02\x06EUR"),
        _in_avro([{"name": "currency", "type": "string", "default": "EUR"}], b"\x02\x06EUR", b"\x02"),
    ),
    "Protobuf": (_in_protobuf("Purchase"), _in_protobuf("Order")),
}
_IDS = (7, 8)


def _frame(format_, schema_id, payload, place):
    """A value and its headers. With Protobuf, the id is followed by the message's place in its file: the second."""
    message = b"\x02\x02" if format_ == "Protobuf" else b""
    front, headers = frame(schema_id, b"", place)
    return (payload, ((ID_HEADER, headers[0][1] + message),)) if headers else (front + message + payload, ())


class ValidatedFormats(Subject):
    name = "validating"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(
        5,
        always=True,
        format_=_VERSIONS,
        is_framed=(True, True, True, False),
        checks_formats=(True, False),
        on_invalid=("Fail", "Skip", "Skip", "DeadLetter", "DeadLetter"),
        samples=("Redacted", "Full"),
        dies_after=DEATHS,
    )
    def copy(self, format_, is_framed, on_invalid, checks_formats=True, samples="Redacted", dies_after=None):
        simulation, name = self.simulation, f"orders-{next(self._numbers)}"
        kafka, (earlier, current), letters = simulation.kafka, _VERSIONS[format_], f"{name}-invalid"
        schema = {"format": format_, **current.fields}
        values = [(_IDS[1], current.valid, True), (_IDS[1], current.invalid, False)]
        if format_ == "JSONSchema":
            schema["checkFormats"] = checks_formats
            values.append((_IDS[1], b'{"at": "soon"}', not checks_formats))
        if is_framed:
            first = earlier.fields | {"id": _IDS[0], "guid": make_guid(_IDS[0])}
            schema |= {
                "framing": "Confluent",
                "schemaId": _IDS[1],
                "schemaGuid": make_guid(_IDS[1]),
                "versions": [first],
            }
            values += [(_IDS[0], earlier.valid, True), (_IDS[0], earlier.invalid, False), (99, current.valid, False)]
        apply_topic(simulation, f"{name}-valid", {"partitions": 1, "schema": schema})
        for topic in (name, letters):
            kafka.create_topic(topic, 1, KEEP)
        keys = {True: [], False: []}
        for schema_id, payload, is_valid in sorted(values, key=lambda value: not value[2]):
            for place in ("front", "GUID in header") if is_framed else (None,):
                content = _frame(format_, schema_id, payload, place) if place else (payload, ())
                keys[is_valid].append(b"key-%d" % kafka.topics[name].partitions[0].end)
                kafka.produce(name, 0, NewRecord(keys[is_valid][-1], *content))
        validation = {"onInvalid": on_invalid, "samples": samples}
        if on_invalid == "DeadLetter":
            validation |= {"deadLetterTopic": letters}
        spec = {"source": {"topic": name}, "target": {"topic": f"{name}-valid"}, "validation": validation}
        attempt = run_replay(simulation, name, spec, dies_after, "Failed" if on_invalid == "Fail" else "Completed")
        self._check_records(attempt, keys[True], keys[False], letters)

    def _check_records(self, attempt, valid, invalid, letters):
        """The valid records come before the invalid ones."""
        simulation, validation = self.simulation, attempt.spec["validation"]
        copied, dead = (
            [record.key for _, record in list_records(simulation.kafka, topic)]
            for topic in (attempt.spec["target"]["topic"], letters)
        )
        is_stopped = validation["onInvalid"] == "Fail"
        if copied != (valid[: len(copied)] if is_stopped else valid):
            simulation.violate(
                "exactly the valid records are copied", f"{copied} for {valid}: {attempt.status.get('progress')}"
            )
        if dead != (invalid if "deadLetterTopic" in validation else []):
            simulation.violate("each invalid record becomes one dead letter", f"{dead} for {invalid}")
        if is_stopped:
            if f"offset {len(valid)}:" not in attempt.message:
                simulation.violate("a replay fails at the first invalid record", attempt.message)
            return
        shown = [one.get("key") for one in attempt.status["progress"].get("invalidRecords", ())]
        if shown != [key.decode() if validation["samples"] == "Full" else None for key in invalid]:
            simulation.violate(
                "invalid records are listed, with their contents only if asked", attempt.status["progress"]
            )
