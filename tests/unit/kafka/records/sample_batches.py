"""Record batches that kafka-python writes and reads, as a reference for Sluice's own code."""

from crc32c import crc32c
from hypothesis import strategies as st
from kafka.record.default_records import DefaultRecordBatch, DefaultRecordBatchBuilder

from sluice.kafka.records.batch import HEADER, HEADER_BYTES, RecordBatch, assemble_batch, split_batches
from sluice.kafka.records.compression import GZIP, LZ4, NONE, SNAPPY, ZSTD, compress

CODECS = (NONE, GZIP, SNAPPY, LZ4, ZSTD)
Row = tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]], int]

rows = st.lists(
    st.tuples(
        st.none() | st.binary(max_size=20),
        st.none() | st.binary(max_size=200),
        st.lists(st.tuples(st.text(max_size=5), st.none() | st.binary(max_size=5)), max_size=3),
        st.integers(0, 2**41),
    ),
    min_size=1,
    max_size=30,
)


def build_batch(data: list[Row], base_offset: int = 0, codec: int = NONE) -> bytearray:
    """A batch as kafka-python writes it (compressed by ours: it lacks the libraries)."""
    builder = DefaultRecordBatchBuilder(
        magic=2,
        compression_type=0,
        is_transactional=0,
        producer_id=9,
        producer_epoch=1,
        base_sequence=5,
        batch_size=10**7,
    )
    for number, (key, value, headers, timestamp) in enumerate(data):
        builder.append(number, timestamp, key, value, headers)
    raw = bytearray(builder.build())
    if codec:
        header = HEADER.unpack_from(raw)
        packed = compress(codec, raw[HEADER_BYTES:])
        raw = bytearray(assemble_batch(packed, codec, header[12], header[7], header[8]))
    raw[0:8] = base_offset.to_bytes(8, "big")
    return raw


def read_single_batch(raw: bytearray) -> RecordBatch:
    """The one batch in these bytes."""
    (batch,) = split_batches(memoryview(raw), "t-0")
    return batch


def change_attributes(raw: bytearray, attributes: int) -> bytearray:
    """With other attributes, and a CRC that fits."""
    raw[21:23] = attributes.to_bytes(2, "big")
    raw[17:21] = crc32c(raw[21:]).to_bytes(4, "big")
    return raw


def read_by_others(raw: bytes | memoryview) -> list[Row]:
    """Records as kafka-python reads them."""
    batch = DefaultRecordBatch(bytes(raw))
    assert batch.validate_crc()
    return [(r.key, r.value, r.headers, r.timestamp) for r in batch]
