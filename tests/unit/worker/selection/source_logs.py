"""Source logs to select records from, and a simple model of the result."""

import re
from dataclasses import dataclass

from hypothesis import strategies as st
from kafka.partitioner.default import murmur2

from sluice.kafka.records.batch import HEADER_BYTES, assemble_batch
from sluice.kafka.records.compression import NONE, decompress
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import BytesMatch, RecordRules
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.kafka.records.sample_batches import CODECS, Row, build_batch, read_by_others, read_single_batch

LIMIT = 10**6
MARKS = ("sluice-replay-job", "sluice-replay-count", "sluice-replay-source")
names = st.sampled_from(["a", "b", "ä", *MARKS])
values = st.none() | st.sampled_from([b"", b"1", b"7", b"x\xff", b"a", b"ab", b"\x02a\x02b"]) | st.binary(max_size=4)
keys = (
    st.none()
    | st.sampled_from([b"", b"a", b"ab", b"abc", b"a long beginning", b"a long bed", b"\xff\x00", "ä".encode()])
    | st.binary(max_size=300)
)
rows = st.lists(
    st.tuples(keys, values, st.lists(st.tuples(names, values), max_size=4), st.integers(0, 2**41)),
    min_size=1,
    max_size=8,
)


@dataclass(frozen=True)
class SourceBatch:
    """A batch in the source: its records and codec."""

    rows: list[Row]
    codec: int


logs = st.lists(st.builds(SourceBatch, rows, st.sampled_from(CODECS)), min_size=1, max_size=6)


def log_bytes(log: list[SourceBatch]) -> bytes:
    data, offset = bytearray(), 0
    for laid in log:
        data += build_batch(laid.rows, offset, laid.codec)
        offset += len(laid.rows)
    return bytes(data)


def pieces_of(
    data: bytes, rules: RecordRules, position: int = 0, end: int = 10**6, limit: int = LIMIT
) -> list[OutputBatch]:
    selection = PartitionSelection(
        end=end, from_ms=None, to_ms=None, max_batch_bytes=limit, where="t-3", rules=rules, source="t/3"
    )
    return list(selection.output_batches(memoryview(bytearray(data)), position, ()))


def rows_of(pieces: list[OutputBatch]) -> list[Row]:
    """Records as kafka-python reads them."""
    found: list[Row] = []
    for piece in pieces:
        if piece.view:
            batch = read_single_batch(bytearray(piece.view))
            assert batch.records == piece.records
            assert batch.dense
            plain = assemble_batch(
                bytes(decompress(batch.codec, piece.view[HEADER_BYTES:])), NONE, batch.records, batch.base_timestamp, 0
            )
            these = read_by_others(plain)
            assert batch.max_timestamp == max(row[3] for row in these)
            found += these
    return found


# The model of a selection follows only what the documentation says.
def passes(value: bytes | None, match: BytesMatch | None) -> bool:
    if match is None:
        return True
    if value is None:
        return False
    if match.exact:
        return value in [one.encode() for one in match.exact]
    if match.prefix:
        return any(value.startswith(one.encode()) for one in match.prefix)
    return re.search((match.regex or "").encode().replace(b"$", rb"\Z"), value) is not None


def taken(row: Row, rules: RecordRules) -> bool:
    key, _, headers, _ = row
    if rules.key is not None and not passes(key, rules.key):
        return False
    if rules.hash_range is not None:
        low, high = rules.hash_range
        if key is None or not low <= (murmur2(key) & 0xFFFFFFFF) * 100 // 2**32 < high:
            return False
    present = {name for name, _ in headers}
    if rules.exclude_replayed and present & set(MARKS[:2]):
        return False
    return all(
        rule.name not in present
        if rule.absent
        else any(name == rule.name and passes(value, rule.value) for name, value in headers)
        for rule in rules.headers
    )


def apply_rules(row: Row, rules: RecordRules, offset: int) -> Row:
    key, value, headers, time = row
    kept = [(name, said) for name, said in headers if name not in rules.drop]
    if rules.mark is not None:
        counts = [said for name, said in headers if name == "sluice-replay-count" and said and said.isdigit()]
        count = 1 + max((int(said) for said in counts), default=0)
        kept = [(name, said) for name, said in kept if name not in MARKS]
    new = dict(rules.rename)
    kept = [(new.get(name, name), said) for name, said in kept]
    if rules.mark is not None:
        kept += zip(MARKS, (rules.mark.encode(), str(count).encode(), f"t/3/{offset}".encode()), strict=True)
    return key, value, kept, time


def write_log(*batches):
    return log_bytes([SourceBatch([(b"k", value, [], 0) for value in values], 0) for values in batches])
