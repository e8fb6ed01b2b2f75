"""Convert records between the schemas of two registries."""

import json

from sluice.kafka.records.compression import ZSTD
from sluice.worker.selection.record_rules import RecordRules
from tests.unit.worker.selection.source_logs import SourceBatch, log_bytes, pieces_of
from tests.unit.worker.selection.values import order, with_versions

OLD = order(id="int", text="string")
NEW = order({"name": "note", "type": "string", "default": "n" * 30}, text="string", id="long")
SOURCE, TARGET = with_versions({1: OLD, 2: NEW}), with_versions({11: OLD, 12: NEW})


def convert(rows, *mappings, source=SOURCE, target=TARGET, **more):
    rules = RecordRules(read_by=source, read_there=target, mappings=mappings, **more)
    assert RecordRules.read(json.loads(json.dumps(rules.as_json()))) == rules
    return pieces_of(log_bytes([SourceBatch(rows[at : at + 3], ZSTD) for at in range(0, len(rows), 3)]), rules)
