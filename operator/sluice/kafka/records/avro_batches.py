"""Validate, convert and decode many Avro payloads of one schema at once, by compiled code (``avro.c``)."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

import numpy as np

from sluice.kafka.records.codec import ByteRanges, Ints
from sluice.kafka.records.columns import TooMuchError
from sluice.schema.avro import AvroSchema
from sluice.schema.avro_native_conversion_steps import AvroPlan, load_library
from sluice.schema.format_interface import MisfitError

_MOST_GROWTH: Final = 64 * 2**20
"""Bytes by which converted payloads may exceed twice their previous size, together."""
_READ_BYTES: Final = 2**18


@dataclass(frozen=True, slots=True)
class ConvertedPayloads:
    """The new bytes of each payload. ``misfits``: the reason for each that failed, by its index; its range is empty."""

    values: ByteRanges
    misfits: dict[int, str]


def convert_payloads(plan: AvroPlan, payloads: ByteRanges, prefix: bytes = b"") -> ConvertedPayloads:
    """Run a plan over payloads, and put ``prefix`` before each result.

    Raises:
        TooMuchError: several results together exceed the memory limit; fewer at a time may fit.
    """
    size = int(payloads.sizes.sum())
    count = len(payloads.begins)
    room = size + size // 4 + (len(prefix) + 32) * count
    pieces = []
    results = [np.empty(0, np.int64)]
    total = 0
    for piece, piece_results in _run(plan, payloads, prefix, room):
        pieces.append(piece)
        results.append(piece_results)
        total += len(piece)
        if total > _MOST_GROWTH + 2 * size and count > 1:
            raise TooMuchError
    # A payload's result is its new size, or a negative code if it doesn't fit the plan.
    joined = np.concatenate(results)
    sizes = np.maximum(joined, 0)
    ends = np.cumsum(sizes)
    data = pieces[0] if len(pieces) == 1 else b"".join(pieces)
    failed = np.flatnonzero(joined < 0)
    codes = joined[failed].tolist()
    reasons = {code: plan.explain(code) for code in sorted(set(codes))}
    misfits = {index: reasons[code] for index, code in zip(failed.tolist(), codes, strict=True)}
    return ConvertedPayloads(ByteRanges(data, ends - sizes, ends), misfits)


def validate_payloads(schema: AvroSchema, payloads: ByteRanges) -> dict[int, str]:
    """The reason for each payload that doesn't match the schema that it was written with, by its index."""
    return convert_payloads(schema.validation, payloads).misfits


def read_payloads(plan: AvroPlan, payloads: ByteRanges, *, exactly: bool = False) -> Iterator[Any]:
    """The decoded result of a plan for each payload in turn, or the MisfitError that says why there is none."""
    decode = plan.decode_exactly if exactly else plan.decode
    for piece, results in _run(plan, payloads, b"", _READ_BYTES):
        data, at = bytes(piece), 0
        for size in results.tolist():
            # A negative size is an error code, and such a payload has no bytes in the output.
            if size < 0:
                yield MisfitError(plan.explain(size))
                continue
            try:
                value = decode(data, at, at + size)
            except MisfitError as error:
                value = error
            at += size
            yield value


def _run(plan: AvroPlan, payloads: ByteRanges, prefix: bytes, room: int) -> Iterator[tuple[memoryview, Ints]]:
    """Run the compiled conversion over all payloads, and yield its output in pieces of about ``room`` bytes.

    Each piece comes with one number for each of its payloads: the size of the output, or a negative error code.
    """
    addresses, sizes = (np.ascontiguousarray(column, np.int64) for column in (payloads.addresses, payloads.sizes))
    if len(sizes) and (sizes.min() < 0 or payloads.begins.min() < 0 or payloads.ends.max() > len(payloads.data)):
        raise ValueError("a payload lies outside its data")
    while len(sizes):
        out, results = np.empty(room, np.uint8), np.empty(len(sizes), np.int64)
        inputs = plan.address, len(sizes), addresses.ctypes.data, sizes.ctypes.data, prefix, len(prefix)
        # The C function stops when the buffer is full, and returns the number of payloads that it has finished.
        done = load_library().avro_many(*inputs, out.ctypes.data, room, results.ctypes.data)
        if done:
            yield out.data[: int(np.maximum(results[:done], 0).sum())], results[:done]
            addresses, sizes = addresses[done:], sizes[done:]
        else:
            # Not even one payload's output fits, so try again with a larger buffer.
            room = 4 * room + 1
