"""Reads the unsigned varints that are the lengths and tags of Kafka's flexible message versions (KIP-482)."""


def read_unsigned_varint(data: bytes | memoryview, position: int) -> tuple[int, int]:
    """Return the number at ``position``, and the position after it.

    Raises:
        ValueError: it has more than the five bytes that 32 bits need.
        IndexError: it goes beyond the data.
    """
    value = shift = 0
    while True:
        byte = data[position]
        position += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, position
        shift += 7
        if shift > 28:
            raise ValueError("a length is too large")
