"""The interface of all formats of schemas. A payload is a record's value without its framing."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from enum import StrEnum
from typing import Any, Final, Protocol, Self

ROUNDING_ADVICE: Final = "to round it, use double(), timestamp() or duration()"
FRACTION_ADVICE: Final = (
    "to keep the fraction, divide by a double, as in value.cents / 100.0. To drop it on purpose, put int() around the "
    "division"
)
DIVISION_ADVICE: Final = f"a division of whole numbers has dropped its remainder; {FRACTION_ADVICE}"


class MisfitError(Exception):
    """A value doesn't match its schema. The message names the place in the schema, and quotes no data."""


class NotJsonError(MisfitError):
    """A value that has to be JSON is something else."""


class UnknownSchemaIdError(MisfitError):
    """A value's frame names no version of the topic's schema."""


NOT_JSON: Final = "it isn't JSON"

Violation = tuple[str, str]
"""The reason that a value is invalid, twice: without any of its content, and in detail."""


class ChangeVerdict(StrEnum):
    """The effect of a difference between two schemas on a reader."""

    BREAKING = "Breaking"
    UNKNOWN = "Unknown"
    NOTE = "Note"


@dataclass(frozen=True, slots=True, kw_only=True)
class SchemaDifference:
    """A difference between a reader's and a writer's schema.

    ``field``: its place, such as ``Order.price``. ``example``: a value of the writer that would break, as JSON.
    ``is_converted``: a migration's rules convert all values that it affects, so it breaks only readers.
    """

    verdict: ChangeVerdict
    field: str
    reason: str
    example: str | None = None
    is_converted: bool = False
    is_ignored: bool = False
    """Whether the difference is only that the reader doesn't have the field."""


@dataclass(frozen=True, slots=True)
class MigrationChanges:
    """The effects of a migration on the values of one version.

    ``differences``: obstacles and doubts. ``dropped``: the source's fields that consumers of the target won't see.
    ``defaulted``: the target's fields that get their default. ``converted``: sentences on values in another form.
    """

    differences: Sequence[SchemaDifference] = ()
    dropped: Sequence[str] = ()
    defaulted: Sequence[str] = ()
    converted: Sequence[str] = ()
    rejects_all: bool = False
    """Whether it is certain that no value can be converted, so that none loses a field either."""


@dataclass(frozen=True, slots=True)
class ExactValue:
    """A time or number that CEL's types would round to ``near``. A migration can pass it on, but not compute with it.

    ``nanos``: a timestamp since 1970, or a duration. None for a number.
    """

    near: datetime | timedelta | float
    text: str
    nanos: int | None = None


class TruncatedQuotient(int):
    """In a migration, the result of a division of whole numbers that had a remainder. No fraction is made of it."""


def keep_nanos(near: datetime | timedelta, nanos: int) -> datetime | timedelta | ExactValue:
    """``near`` if it is exactly so many nanoseconds, else an ExactValue. A timestamp is in UTC, and rounded down."""
    if not nanos % 1000:
        return near
    if isinstance(near, timedelta):
        return ExactValue(near, f"{Decimal(nanos).scaleb(-9):f}s", nanos)
    return ExactValue(near, near.isoformat(timespec="microseconds").replace("+", f"{nanos % 1000:03}+"), nanos)


class CompiledSchema(Protocol):
    """A compiled schema. Its constructor takes a `SchemaText`, and raises a ValueError that says what is invalid."""

    def __hash__(self) -> int:
        """By identity, so that readers and converters can be cached."""

    def validate(self, payload: bytes) -> Violation | None:
        """The violation of a payload that was written with this schema, or None."""

    def make_reader(self, writer: Self) -> Callable[[bytes], Any]:
        """A function that decodes ``writer``'s payloads in this schema's shape, or raises MisfitError."""

    def read_exactly(self, payload: bytes) -> Any:
        """Decode a payload for a migration, with ExactValue for what readers round. Raises MisfitError."""

    def make_converter(self, writer: Self) -> Callable[[bytes], bytes]:
        """A function that writes ``writer``'s payloads in this schema by the format's rules, or raises MisfitError."""

    def describe_conversion(self, writer: Self) -> MigrationChanges:
        """The effects of `make_converter` on ``writer``'s values."""

    def encode(self, value: Any) -> bytes:
        """The payload of an expression's result, in the shape that readers return. Raises MisfitError."""

    def compare(self, writer: Self) -> list[SchemaDifference]:
        """The obstacles to reading all that ``writer`` can write with the same meaning, and notes."""
