"""Copies that select orders by their status: an enum in Avro or Protobuf, or a JSON number without a schema."""

import itertools
import json
import re

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import list_records
from harness.simulation.subjects.replays.episodes import DEATHS, KEEP, apply_topic, run_replay

_NAMES = ["NEW", "PLACED", "SHIPPED"]
_ENUM = {"type": "enum", "name": "Status", "symbols": _NAMES}
_DEFINITIONS = {
    "Avro": json.dumps({"type": "record", "name": "Order", "fields": [{"name": "status", "type": _ENUM}]}),
    "Protobuf": 'syntax = "proto3"; message Order { enum S { NEW = 0; PLACED = 1; SHIPPED = 2; } S status = 1; }',
}
_ENCODERS = {
    "Avro": lambda number: bytes([2 * number]),
    "Protobuf": lambda number: bytes([8, number]),
    "JSON": lambda number: b'{"status": %d}' % number,
}
_STATUSES = (1, 2, 0, 2)
_SELECTIONS = {
    "value.status != 'SHIPPED'": ({0, 1}, {0, 1, 2}),
    "value.status in ['NEW', 'SHIPPED']": ({0, 2}, set()),
    "value.status == 2": ({2}, {2}),
    "value.status < 2": ({0, 1}, {0, 1}),
}
"""The statuses that an expression selects if they are an enum, and if they are plain numbers."""


class Selections(Subject):
    name = "selections"

    def prepare(self):
        self._numbers = itertools.count(1)

    @action(2, format_=_ENCODERS, cel=_SELECTIONS, dies_after=DEATHS)
    def copy(self, format_, cel, dies_after=None):
        simulation, name = self.simulation, f"parcels-{next(self._numbers)}"
        is_plain, target = format_ == "JSON", f"{name}-open"
        schema = {} if is_plain else {"schema": {"format": format_, "definition": _DEFINITIONS[format_]}}
        apply_topic(simulation, name, {"partitions": 1} | schema)
        simulation.kafka.create_topic(target, 1, KEEP)
        for status in _STATUSES:
            simulation.kafka.produce(name, 0, NewRecord(b"%d" % status, _ENCODERS[format_](status)))
        spec = {"source": {"topic": name}, "target": {"topic": target}, "select": {"value": {"cel": cel}}}
        attempt = run_replay(simulation, name, spec, dies_after)
        copied = [int(record.key) for _, record in list_records(simulation.kafka, target)]
        if copied != [status for status in _STATUSES if status in _SELECTIONS[cel][is_plain]]:
            simulation.violate("an enum equals its name and its number", f"{cel} in {format_} copied {copied}")
        counts = re.findall(r"in (\d+) records?, the expression compares values of different types", attempt.message)
        if counts != ([str(len(_STATUSES))] if is_plain and "SHIPPED" in cel else []):
            simulation.violate("a result says how often a comparison met different types", attempt.message)
