"""Rewrites a batch's header for another producer."""

import struct
from typing import Final

from crc32c import crc32c

from sluice.kafka.records.batch import ATTRIBUTES_AT, CRC_AT, DELETE_HORIZON, HEADER_BYTES, TRANSACTIONAL
from sluice.kafka.records.compiled import shift_crc

_OFFSET_AND_LENGTH: Final = struct.Struct(">qii")
_LENGTH_FROM: Final = 12
_CRC: Final = struct.Struct(">I")
_ATTRIBUTES: Final = struct.Struct(">h")
_PRODUCER_AT: Final = 43
_PRODUCER: Final = struct.Struct(">qhi")


def seal_batch(view: memoryview, producer_id: int, producer_epoch: int, base_sequence: int) -> int:
    """Make a batch this producer's, in place: offsets, epochs, sequence, the transactional bit, and the CRC.

    Returns the CRC. The target's log has the same one, unless its brokers recompress.

    Only the header is read: a CRC is linear, so the new CRC follows from the old CRC and the changed bytes. Damaged
    records are still detected, since a wrong CRC stays wrong.

    Bit 6 (delete horizon) is cleared: under it the target's cleaner would take tombstones for old ones and remove them
    early. Keys, values, headers, timestamps and compression are not touched.
    """
    covered = view[ATTRIBUTES_AT:HEADER_BYTES]
    before = crc32c(covered)
    _OFFSET_AND_LENGTH.pack_into(view, 0, 0, len(view) - _LENGTH_FROM, -1)
    (attributes,) = _ATTRIBUTES.unpack_from(view, ATTRIBUTES_AT)
    _ATTRIBUTES.pack_into(view, ATTRIBUTES_AT, (attributes & ~DELETE_HORIZON) | TRANSACTIONAL)
    _PRODUCER.pack_into(view, _PRODUCER_AT, producer_id, producer_epoch, base_sequence)
    (crc,) = _CRC.unpack_from(view, CRC_AT)
    crc ^= shift_crc(before ^ crc32c(covered), len(view) - HEADER_BYTES)
    _CRC.pack_into(view, CRC_AT, crc)
    return int(crc)
