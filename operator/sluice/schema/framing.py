"""The bytes (the *frame*) with which a key or value identifies its schema, in Confluent's wire format.

Other framings are only recognized, so that a message can mention them.

A frame is ``00`` and an id of four bytes, or ``01`` and a GUID of sixteen. For Protobuf the indexes of the message
follow. It stands in a header, or else in front of the payload. `kafka/records/schema_id_framing.py` finds those of
whole batches.
"""

from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from sluice.schema.format_interface import MisfitError

VALUE_HEADER: Final = "__value_schema_id"
KEY_HEADER: Final = "__key_schema_id"
APICURIO_HEADER: Final = "apicurio.value."
"""The prefix of the headers in which Apicurio's serializers name a value's schema."""
MAGIC: Final = 0
GUID_MAGIC: Final = 1
PREFIX: Final = 5
"""Bytes of a frame with an id: a zero and the id."""
NO_FRAME: Final = "it doesn't begin with a zero byte and a schema id (framing: Confluent)"

_LONG_BYTES: Final = 8
_GUID_PREFIX: Final = 17
_MOST_INDEXES: Final = 100
_MOST_INDEX_BITS: Final = 28
_APICURIO_PREFIX: Final = 9
_GLUE_PREFIX: Final = 18
_SINGLE_OBJECT_PREFIX: Final = 10


@dataclass(frozen=True, slots=True)
class Frame:
    """A schema's id or GUID (``name``). ``indexes``: Protobuf's path to the message; empty for other formats."""

    name: int | str
    indexes: tuple[int, ...] = ()

    def __str__(self) -> str:
        return f"schema {'id' if isinstance(self.name, int) else 'GUID'} {self.name}"

    def encode(self) -> bytes:
        """The frame's bytes, as Confluent's serializers write them."""
        name = self.name
        head = b"\0" + name.to_bytes(4) if isinstance(name, int) else b"\1" + UUID(name).bytes
        if not self.indexes:
            return head
        numbers = (0,) if self.indexes == (0,) else (len(self.indexes), *self.indexes)
        return head + b"".join(map(_encode_number, numbers))


def read_frame(data: bytes, *, indexed: bool = False, at: int = 0, end: int | None = None) -> tuple[Frame, int]:
    """Parse the frame that begins ``data[at:end]``; ``indexed``: Protobuf's. Returns it, and the position after it.

    Raises:
        MisfitError: there is no frame.
    """
    end = len(data) if end is None else end
    name: int | str
    if end - at >= PREFIX and data[at] == MAGIC:
        name, at = int.from_bytes(data[at + 1 : at + PREFIX]), at + PREFIX
    elif end - at >= _GUID_PREFIX and data[at] == GUID_MAGIC:
        name, at = str(UUID(bytes=data[at + 1 : at + _GUID_PREFIX])), at + _GUID_PREFIX
    else:
        raise MisfitError(NO_FRAME)
    if not indexed:
        return Frame(name), at
    # The indexes are preceded by their count. A count of zero is short for the single index 0.
    count, at = _read_number(data, at, end)
    if count > _MOST_INDEXES:
        raise MisfitError("the Protobuf message indexes are missing after the schema id")
    indexes = []
    for _ in range(count):
        index, at = _read_number(data, at, end)
        indexes.append(index)
    return Frame(name, tuple(indexes) or (0,)), at


def _read_number(data: bytes, at: int, end: int) -> tuple[int, int]:
    """A zigzag number that isn't negative, and the position after it."""
    number = 0
    for shift, byte in zip(range(0, _MOST_INDEX_BITS, 7), data[at : min(end, at + 4)], strict=False):
        number |= (byte & 0x7F) << shift
        if not byte & 0x80 and not number & 1:
            return number >> 1, at + shift // 7 + 1
    raise MisfitError("the Protobuf message indexes are missing after the schema id")


def _encode_number(number: int) -> bytes:
    rest, encoded = number << 1, bytearray()
    while rest >> 7:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes([*encoded, rest])


def seems_to_have_schema_id(key_and_value: Iterable[bytes | None], header_names: Container[bytes]) -> bool:
    """Whether a record whose Topic declares no framing has a schema id nevertheless.

    Other binary data can start with a zero too. So the id has to be below 16 million, as registries assign them, and
    eight bytes are taken for a number of Kafka's ``LongSerializer``.
    """
    if VALUE_HEADER.encode() in header_names or KEY_HEADER.encode() in header_names:
        return True
    return any(
        data[0] == MAGIC and 0 < int.from_bytes(data[1:PREFIX]) < 1 << 24
        for data in key_and_value
        if data and len(data) >= PREFIX and len(data) != _LONG_BYTES
    )


def name_other_framing(value: bytes) -> str | None:
    """The framing that an invalid value seems to have, if it is one that Sluice doesn't read."""
    if len(value) >= _APICURIO_PREFIX and value[:PREFIX] == bytes(PREFIX):
        return "Apicurio's 8-byte id"
    if len(value) >= _GLUE_PREFIX and value[:2] in (b"\3\0", b"\3\5"):
        return "the framing of AWS Glue's registry"
    if len(value) >= _SINGLE_OBJECT_PREFIX and value[:2] == b"\xc3\1":
        return "Avro's single-object encoding"
    return None
