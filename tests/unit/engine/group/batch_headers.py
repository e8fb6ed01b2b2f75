"""Record batches that have a header only: enough for those who don't open them."""

from crc32c import crc32c

from sluice.kafka.records.batch import ATTRIBUTES_AT, FRAME_BYTES, HEADER


def header(
    first: int, last: int, time_ms: int, attributes: int = 0, producer: int = -1, *, empty: bool = False
) -> bytes:
    """A batch with a record at each offset, all of one time; ``empty``: compaction has removed them all."""

    def packed(crc: int) -> bytes:
        records = 0 if empty else last - first + 1
        fields = (attributes, last - first, time_ms, time_ms, producer, 0, 0, records)
        return HEADER.pack(first, HEADER.size - FRAME_BYTES, 0, 2, crc, *fields)

    return packed(crc32c(packed(0)[ATTRIBUTES_AT:]))
