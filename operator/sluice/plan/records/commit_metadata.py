"""Decides which metadata of a committed offset remains valid at another offset, or in another Kafka cluster.

Kafka Streams keeps only times there: that of the partition, and those of the last windows that it has emitted. Other
clients keep offsets there, for example, and records get new offsets when they are copied.
"""

import base64
import struct
from collections.abc import Mapping
from typing import Final

_HEADER: Final = struct.Struct(">bq")
"""The format's version, and the partition's time."""
_LENGTH: Final = struct.Struct(">i")
_TIME_BYTES: Final = 8
_UNKNOWN_TIME: Final = -1
_TIME_ONLY: Final = 1
_WITH_PROCESSORS: Final = 2


def is_streams_metadata(metadata: str) -> bool:
    """Whether Kafka Streams could have written exactly this string."""
    try:
        data = base64.b64decode(metadata, validate=True)
        version, time_ms = _HEADER.unpack_from(data)
        end = _HEADER.size
        if version == _WITH_PROCESSORS and len(data) > end:
            end = _skip_processor_times(data, end)
    except ValueError, struct.error:
        return False
    if version not in (_TIME_ONLY, _WITH_PROCESSORS) or time_ms < _UNKNOWN_TIME or end != len(data):
        return False
    return base64.b64encode(data).decode() == metadata


def _skip_processor_times(data: bytes, at: int) -> int:
    """Return the position after a count, and that many pairs of a name and a time."""
    (count,) = _LENGTH.unpack_from(data, at)
    if count < 1:
        raise ValueError("Kafka Streams writes no count if it has no entries")
    at += _LENGTH.size
    for _ in range(count):
        (length,) = _LENGTH.unpack_from(data, at)
        if length < 0:
            raise ValueError("a name has a negative length")
        at += _LENGTH.size
        data[at : at + length].decode()
        at += length + _TIME_BYTES
    return at


def select_streams_metadata[P](metadata: Mapping[P, str]) -> dict[P, str]:
    """The part of a group's ``metadata``, by partition, that may be committed in another Kafka cluster."""
    return {place: text for place, text in metadata.items() if is_streams_metadata(text)}


def carry_metadata[P](metadata: Mapping[P, str], before: Mapping[P, int], after: Mapping[P, int]) -> dict[P, str]:
    """The part of the ``metadata`` of the offsets ``before`` that is true of the offsets ``after``, in one cluster.

    Metadata belongs to its offset. Only that of Kafka Streams survives a move forward, because emitted windows remain
    emitted. After a move back, it would make Kafka Streams ignore the records that it is meant to process again.
    """
    carried = {}
    for place, text in metadata.items():
        if place not in before or place not in after:
            continue
        if after[place] == before[place] or (after[place] > before[place] and is_streams_metadata(text)):
            carried[place] = text
    return carried
