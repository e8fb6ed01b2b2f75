"""The steps that validate Avro payloads and write them in another schema, and how ``avro.c`` is called to run them.

No library does this: in fastavro 1.14 a value that is nested a million times ends the process, and six bytes that
promise billions of nulls fill the memory.
"""

import ctypes
from array import array
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import IntEnum
from functools import cache, cached_property
from itertools import accumulate
from pathlib import Path
from typing import Any, Final

from sluice.schema.avro_decoding import make_decoder
from sluice.schema.avro_types import AvroType
from sluice.schema.format_interface import MisfitError

# avro.c has the same names in the same order, and says what they mean.
AvroOp = IntEnum(
    "AvroOp", "SEQUENCE REORDER SWITCH BLOCKS NUMBER BOOLEAN TEXT CONSTANT FAIL BELOW UTF8 UUID DIGITS RESCALE", start=0
)
AvroOutput = IntEnum("AvroOutput", "NOTHING SAME WITH_LENGTH AS_FLOAT AS_DOUBLE", start=0)
PREFIXED: Final = -1
REST: Final = -2
_NO_ROOM: Final = -1
_OF_THE_WHOLE: Final = {
    2: "it ends before all fields of the schema were read",
    3: "data follows after the last field of the schema",
    4: "it is nested too deeply to be validated",
    5: "it contains too many elements to be read",
    6: "it would be too large after conversion to the current schema",
}
_OF_A_STEP: Final = {
    7: "a number is cut off",
    8: "a number is too large",
    9: "a length is negative",
    10: "a block doesn't have its declared length",
}
_CODES: Final = 16
_HEAD: Final = 4


@dataclass(eq=False, slots=True, kw_only=True)
class AvroStep:
    """One step of a plan. ``reason`` says why a value fails it, and ``where`` its place in the schema."""

    op: AvroOp
    where: str = ""
    size: int = 0
    output: AvroOutput = AvroOutput.NOTHING
    children: Sequence[AvroStep] = ()
    data: bytes = b""
    reason: str = ""


class AvroPlan:
    """Steps that turn payloads of one schema into those of ``result``, laid out for ``avro.c``."""

    def __init__(self, root: AvroStep, result: AvroType) -> None:
        """Lay out all steps that can be reached from ``root`` in one array of 64-bit words, for the native code.

        Each step consists of its operation, size, output and number of children, then the offsets of its children,
        and then its data, padded to whole words.
        """
        steps, seen = [root], {root}
        for step in steps:  # the list grows during the loop
            for child in step.children:
                if child not in seen:
                    seen.add(child)
                    steps.append(child)
        sizes = (_HEAD + len(step.children) + (len(step.data) + 7) // 8 for step in steps)
        offsets = dict(zip(steps, accumulate(sizes, initial=0), strict=False))
        self._words = array("q")
        for step in steps:
            self._words.extend((step.op, step.size, step.output, len(step.children)))
            self._words.extend(offsets[child] for child in step.children)
            self._words.frombytes(step.data + bytes(-len(step.data) % 8))
        self._messages = {offsets[step]: (step.where, step.reason) for step in steps}
        self._result = result
        self.address = self._words.buffer_info()[0]

    @cached_property
    def decode(self) -> Callable[[bytes, int, int], Any]:
        """Decodes a payload that this plan has written, between two offsets. It may raise MisfitError."""
        return make_decoder(self._result)

    @cached_property
    def decode_exactly(self) -> Callable[[bytes, int, int], Any]:
        """As `decode`, with ExactValue for what that rounds."""
        return make_decoder(self._result, exactly=True)

    def convert(self, payload: bytes) -> bytes:
        """Run the plan over one payload. Raises MisfitError."""
        run = load_library(keeps_lock=True).avro_one
        # Start with a buffer of at least twice the payload's size, and enlarge it until the output fits. Sizes are
        # powers of two, because ctypes keeps a type for each size.
        room = 512 << (len(payload) >> 8).bit_length()
        while (
            size := run(self.address, payload, len(payload), out := ctypes.create_string_buffer(room), room)
        ) == _NO_ROOM:
            room *= 4
        if size < 0:
            raise MisfitError(self.explain(size))
        return out.raw[:size]

    def read(self, payload: bytes, *, exactly: bool = False) -> Any:
        """Run the plan over one payload, and decode the result. Raises MisfitError."""
        converted = self.convert(payload)
        return (self.decode_exactly if exactly else self.decode)(converted, 0, len(converted))

    def explain(self, misfit: int) -> str:
        """The reason for a negative result of ``avro.c``."""
        offset, code = divmod(-misfit, _CODES)
        where, reason = self._messages[offset]
        at_step = f"it doesn't match the schema at {where or 'the top level'}: {_OF_A_STEP.get(code, reason)}"
        return _OF_THE_WHOLE.get(code, at_step)


@cache
def load_library(keeps_lock: bool = False) -> ctypes.CDLL:
    """The compiled library, which only values need: schemas are checked and compared without it.

    ``keeps_lock``: for short calls, after which getting Python's lock back from a busy thread would take far longer.
    """
    path = Path(__file__).parents[1] / "kafka" / "records" / "libcodec.so"
    library = (ctypes.PyDLL if keeps_lock else ctypes.CDLL)(str(path))
    number, address = ctypes.c_int64, ctypes.c_void_p
    library.avro_one.argtypes = (address, address, number, address, number)
    library.avro_many.argtypes = (address, number, address, address, address, number, address, number, address)
    library.avro_one.restype = library.avro_many.restype = number
    return library
