"""Batches and transaction markers as a fetch returns them, and the offsets that a worker selects from them."""

from sluice.kafka.records.batch import CONTROL, TRANSACTIONAL, AbortedTransaction, split_batches
from sluice.kafka.records.records import Record, content_of, key_and_value, read_records, write_batch
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.kafka.records.sample_batches import change_attributes


def batch(first: int, count: int, *, producer: int = -1, attributes: int = 0, times: list[int] | None = None) -> bytes:
    """A batch with records ``first`` to ``first + count``; each value is its offset."""
    found = [
        Record(0, times[n] if times else first + n, content_of(None, str(first + n).encode())) for n in range(count)
    ]
    raw = bytearray(write_batch(found))
    raw[0:8] = first.to_bytes(8, "big")
    raw[43:51] = producer.to_bytes(8, "big", signed=True)
    return bytes(change_attributes(raw, attributes))


def marker(offset: int, producer: int, *, commit: bool) -> bytes:
    """The end of a transaction."""
    content = content_of(bytes([0, 0, 0, int(commit)]), b"\0" * 6)
    raw = bytearray(write_batch([Record(0, 0, content)]))
    raw[0:8] = offset.to_bytes(8, "big")
    raw[43:51] = producer.to_bytes(8, "big")
    return bytes(change_attributes(raw, CONTROL | TRANSACTIONAL))


def select(
    data: bytes,
    *,
    end: int = 1000,
    position: int = 0,
    aborted: tuple[AbortedTransaction, ...] = (),
    from_ms: int | None = None,
    to_ms: int | None = None,
    limit: int = 10**6,
) -> tuple[list[int], list[OutputBatch]]:
    """Offsets that were chosen (by the records' values), and the pieces."""
    selection = PartitionSelection(end=end, from_ms=from_ms, to_ms=to_ms, max_batch_bytes=limit, where="t-0")
    pieces = list(selection.output_batches(memoryview(bytearray(data)), position, aborted))
    chosen = []
    for piece in pieces:
        if piece.view:
            (found,) = split_batches(piece.view, "t")
            assert found.dense
            assert not found.log_append_time
            assert piece.records == found.records
            chosen += [int(key_and_value(record.content)[1] or b"") for record in read_records(found)]
    return chosen, pieces
