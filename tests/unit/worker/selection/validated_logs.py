"""A JSON Schema, and drawn logs in which only some values match it."""

import json

from hypothesis import strategies as st

from sluice.schema.schema import Schema
from tests.unit.kafka.records.sample_batches import CODECS
from tests.unit.worker.selection.source_logs import SourceBatch, keys

SCHEMA = Schema(format="JSONSchema", definition=json.dumps({"type": "integer", "minimum": 0}))
values = st.none() | st.sampled_from([b"1", b"-1", b'"a"', b"", b"x", b"7", b"22"])
rows = st.lists(st.tuples(keys, values, st.just([]), st.integers(0, 2**41)), min_size=1, max_size=8)
logs = st.lists(st.builds(SourceBatch, rows, st.sampled_from(CODECS)), min_size=1, max_size=6)
