"""Compare Protobuf messages by their fields' numbers: by the rules of the encoding, and by meaning."""

import json
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple

from google.protobuf.descriptor_pb2 import FieldDescriptorProto

from sluice.schema.format_interface import ChangeVerdict, MisfitError, SchemaDifference
from sluice.schema.protobuf_names import TypeLikeness, find_enum_value, judge_likeness, list_members
from sluice.schema.protobuf_values import DURATION, TIMESTAMP, is_map

_INT32: Final = range(-(2**31), 2**31)
_INT64: Final = range(-(2**63), 2**63)
_INTEGERS: Final = {
    "bool": ("varint", range(2)),
    "enum": ("varint", _INT32),
    "int32": ("varint", _INT32),
    "int64": ("varint", _INT64),
    "uint32": ("varint", range(2**32)),
    "uint64": ("varint", range(2**64)),
    "sint32": ("zigzag", _INT32),
    "sint64": ("zigzag", _INT64),
    "fixed32": ("four bytes", range(2**32)),
    "sfixed32": ("four bytes", _INT32),
    "fixed64": ("eight bytes", range(2**64)),
    "sfixed64": ("eight bytes", _INT64),
}
"""The encoding and the values of each type."""
_SAMPLES: Final[dict[str, Any]] = {"string": "a", "bytes": "/w==", "bool": True, "message": {}, "group": {}}
_SAMPLES.update({TIMESTAMP: "2026-01-01T00:00:00Z", DURATION: "1s"})
_MOST_PAIRS: Final = 20_000
"""Limit on the pairs of fields in one comparison."""

_Test = Callable[[Any], bool]
"""Whether a change affects a message of the writer."""
_Path = tuple[Any, ...]
"""The writer's fields that lead to a message."""


class _WrittenField(NamedTuple):
    """The descriptor of a writer's field, and the path to its message."""

    field: Any
    path: _Path

    @property
    def place(self) -> str:
        """The field's name in a difference, such as ``Order.customer.id``."""
        return _name_place(self.field.containing_type, self.path, _name_field(self.field))

    @property
    def has_value(self) -> _Test:
        """The test for whether a message has a value in the field."""
        if self.field.has_presence or self.field.is_repeated:
            return _count_set([self.field], more_than=0)
        return lambda _: True  # without presence, a field that is left out is a zero or an empty string


class MessageComparison:
    """A comparison of a reader's messages with a writer's. All arguments are descriptors.

    ``guards``: for the full name of a writer's message, each breaking change as a test and its description.
    ``pairs``: each message or enum of the reader that was compared, with the writer's.
    """

    def __init__(self) -> None:
        self.differences: list[SchemaDifference] = []
        self.guards: dict[str, list[tuple[_Test, str]]] = {}
        self.pairs: list[tuple[Any, Any]] = []
        self._seen: set[tuple[str, str]] = set()
        self._todo: deque[tuple[Any, Any, _Path]] = deque()
        self._pairs = 0

    def compare_values(self, reader: Any, writer: Any, *, are_named: bool = False) -> None:
        """Compare the messages of records' values. ``are_named``: neither is chosen only by its place in its file."""
        likeness = judge_likeness(reader, writer)
        change = f"values are read as {reader.full_name}, and written as {writer.full_name}"
        if likeness is TypeLikeness.UNRELATED or (likeness is TypeLikeness.REPLACED and not are_named):
            remedy = "set spec.schema.message to the message type that the values use"
            self._break(writer, (), f"{change}, which is a different message; {remedy}", {}, lambda _: True)
        elif likeness in (TypeLikeness.SIMILAR, TypeLikeness.REPLACED):
            self._add(ChangeVerdict.UNKNOWN, writer.name, f"{change}, which may have a different meaning")
        elif reader.full_name != writer.full_name:
            self._add(
                ChangeVerdict.NOTE, writer.name, f"the consumer's schema renames the message to {reader.full_name}"
            )
        self.compare_other(reader, writer)

    def compare_other(self, reader: Any, writer: Any) -> None:
        """Compare a message, and all that it contains, with the reader's. ``reader`` is None if that lacks it."""
        if reader is None:
            reason = (
                "the consumer's schema doesn't define this message; if no record uses it as its value, set "
                "spec.schema.message"
            )
            return self._break(writer, (), reason, {}, lambda _: True)
        # Comparing two messages queues the message types of their fields. `_pairs` counts the compared fields.
        self._todo.append((reader, writer, ()))
        while self._todo and self._pairs <= _MOST_PAIRS:
            reader, writer, path = self._todo.popleft()
            if self._add_pair(reader, writer):
                self._pairs += len(reader.fields) + len(writer.fields)
                self._compare_messages(reader, writer, path)
        # If the limit was reached, reject every record that contains a message that wasn't compared.
        for _, unseen, _ in self._todo:
            self.guards.setdefault(unseen.full_name, []).append(
                (lambda _: True, "the schemas are too complex to compare")
            )
        if self._todo:
            self._add(ChangeVerdict.UNKNOWN, writer.name, "the schemas are too complex to compare")
        return self._todo.clear()

    def check_message(self, message: Any) -> None:
        """Raise MisfitError if a breaking change affects a message of the writer, or one within it."""
        for is_affected, description in self.guards.get(message.DESCRIPTOR.full_name, ()):
            if is_affected(message):
                raise MisfitError(description)
        for field, _ in message.ListFields():
            if field.message_type:
                for inner in _list_values(message, field):
                    self.check_message(inner)

    def _add_pair(self, reader: Any, writer: Any) -> bool:
        """Note that two types are compared; returns whether that is the first time."""
        if (reader.full_name, writer.full_name) in self._seen:
            return False
        self._seen.add((reader.full_name, writer.full_name))
        self.pairs.append((reader, writer))
        return True

    def _converts_enum(self, read: Any, written: Any, place: str) -> bool:
        """Whether an enum's values get the reader's numbers before they are read, as only a migration does."""
        return False

    def _add(
        self, verdict: ChangeVerdict, field: str, reason: str, example: str | None = None, *, is_ignored: bool = False
    ) -> None:
        self.differences.append(
            SchemaDifference(verdict=verdict, field=field, reason=reason, example=example, is_ignored=is_ignored)
        )

    def _break(self, writer: Any, path: _Path, reason: str, example: Any, test: _Test, name: str = "") -> None:
        """Record a breaking change in the writer's message ``writer``, or in its field ``name``.

        ``example`` is an affected message in Protobuf's JSON. It is wrapped in the fields of ``path``, which lead to
        the message, so that it shows a whole value. ``test`` is stored in ``guards``, and returns whether the change
        affects a given message.
        """
        place = _name_place(writer, path, name)
        for field in reversed(path):
            if is_map(field):  # the example is an entry
                key = example.get("key", "a" if _name_type(field.message_type.fields[0]) == "string" else 1)
                example = {field.name: {key: example.get("value", _make_sample(field.message_type.fields[1]))}}
            else:
                example = {_name_field(field): [example] if field.is_repeated else example}
        self._add(ChangeVerdict.BREAKING, place, reason, json.dumps(example))
        self.guards.setdefault(writer.full_name, []).append((test, f"{place}: {reason}"))

    def _compare_messages(self, reader: Any, writer: Any, path: _Path) -> None:
        """Compare each of the writer's fields with the reader's fields that have its number or its name.

        ``reader`` and ``writer`` are message descriptors, and ``path`` lists the writer's fields that lead to them.
        """
        by_number = {field.number: field for field in list_members(reader)}
        by_name = {field.name: field for field in list_members(reader)}
        for written in list_members(writer):
            read = by_number.get(written.number)
            namesake = read if read and read.name == written.name else by_name.get(written.name)
            if namesake and (namesake.is_extension or written.is_extension) and _has_field(writer, namesake):
                namesake = None  # extensions in different scopes may share a name
            self._compare_field(reader, read, namesake, _WrittenField(written, path))
        self._check_required_fields(reader, writer, path)
        for oneof in reader.oneofs:
            self._check_oneof(oneof, writer, path)

    def _check_required_fields(self, reader: Any, writer: Any, path: _Path) -> None:
        for read in reader.fields:
            written = writer.fields_by_number.get(read.number)
            if read.is_required and not (written and written.is_required):
                reason = "the consumer's schema requires the field, but the records may not have it"
                self._break(writer, path, reason, {}, lambda _: False, read.name)  # the parser finds such values

    def _check_oneof(self, oneof: Any, writer: Any, path: _Path) -> None:
        """Report if a record can have two fields of the reader's oneof."""
        written = writer.fields_by_number
        fields = [written[field.number] for field in oneof.fields if field.number in written]
        for other in fields[1:]:
            first = fields[0]
            if other.containing_oneof and other.containing_oneof == first.containing_oneof:
                continue
            reason = f"a record can have both {first.name} and {other.name}, but the consumer's oneof keeps only one"
            example = {first.name: _make_sample(first), other.name: _make_sample(other)}
            self._break(writer, path, reason, example, _count_set(fields, more_than=1), oneof.name)
            return

    def _compare_field(self, reader: Any, read: Any, namesake: Any, written: _WrittenField) -> None:
        """Compare a written field with the message ``reader``, and record the differences.

        ``read`` is the reader's field with the same number, and ``namesake`` is its field with the same name. Each is
        None if there is no such field.
        """
        number = written.field.number
        if namesake and namesake.number != number:
            self._reject(
                written,
                f"the field number is {number} in the records and {namesake.number} in the consumer's schema, "
                "so the value is lost",
            )
        elif read is None:
            self._report_missing_field(reader, written)
        elif self._check_encoding(read, written):
            self._compare_names(read, written)
            self._compare_contents(read, written)

    def _reject(self, written: _WrittenField, reason: str, test: _Test | None = None, sample: Any = None) -> None:
        """Report a breaking change of a field. Without a ``test``, it affects each message with a value in it."""
        field = written.field
        if sample is None:
            example = _make_sample(field)
        elif field.is_repeated:
            example = [sample]
        else:
            example = sample
        name = _name_field(field)
        self._break(field.containing_type, written.path, reason, {name: example}, test or written.has_value, name)

    def _reject_values(self, written: _WrittenField, reason: str, is_kept: Callable[[Any], bool], sample: Any) -> None:
        """Report a breaking change that affects only the values for which ``is_kept`` is false."""

        def has_affected_value(message: Any) -> bool:
            return not all(map(is_kept, _list_values(message, written.field)))

        self._reject(written, reason, has_affected_value, sample)

    def _report_missing_field(self, reader: Any, written: _WrittenField) -> None:
        """Report a field whose number the reader's message doesn't have."""
        field = written.field
        oneof = field.containing_oneof
        if field.is_required:
            reason = "this required field is missing from the consumer's schema, and registries reject that"
            self._reject(written, reason, lambda _: False)
        elif oneof and _has_case_of(reader, oneof):
            self._reject(
                written,
                f"the consumer's schema doesn't have this case of the oneof {oneof.name}, so "
                "the oneof is read as unset",
            )
        else:
            reason = f"the consumer's schema ignores the field; keep its number {field.number} reserved"
            self._add(ChangeVerdict.NOTE, written.place, reason, is_ignored=True)

    def _check_encoding(self, read: Any, written: _WrittenField) -> bool:
        """Return whether the reader's field can decode the written one. If it can't, report that."""
        field = written.field
        is_number = _name_type(field) not in ("string", "bytes", "message", "group")
        if _is_misread(read, field):
            self._reject(written, f"{_describe_type_change(read, field)}, so the value would be misread")
        elif (field.is_repeated and not read.is_repeated) or (is_map(read) and not is_map(field)):
            self._reject(written, "the field in the consumer's schema can't hold all the values that a record can have")
        elif read.is_repeated and not field.is_repeated and is_number:
            self._reject(written, "a number and a list of numbers have different encodings", lambda _: True)
        else:
            return True
        return False

    def _compare_names(self, read: Any, written: _WrittenField) -> None:
        """Report if the reader has another name for the field, or for its message or enum."""
        field = written.field
        if read.name != field.name:
            reason = f"the consumer's schema renames the field to {read.name}, so expressions must use that name"
            self._add(ChangeVerdict.NOTE, written.place, reason)
        read_type = read.message_type or read.enum_type
        written_type = field.message_type or field.enum_type
        if not read_type or not written_type or is_map(field):
            return
        likeness = judge_likeness(read_type, written_type)
        if likeness is TypeLikeness.RENAMED:
            reason = f"the consumer's schema renames the field's type to {read_type.full_name}"
            self._add(ChangeVerdict.NOTE, written.place, reason)
        elif likeness is not TypeLikeness.SAME:
            reason = f"{_describe_type_change(read, field)}, which may have a different meaning"
            self._add(ChangeVerdict.UNKNOWN, written.place, reason)

    def _compare_contents(self, read: Any, written: _WrittenField) -> None:
        """Compare the possible values and the defaults of two fields. Messages are queued to be compared later."""
        field = written.field
        are_enums = bool(field.enum_type and read.enum_type)
        if are_enums:
            self._add_pair(read.enum_type, field.enum_type)
            if self._converts_enum(read, field, written.place):
                return
        if read.message_type:
            self._todo.append((read.message_type, field.message_type, (*written.path, field)))
            return
        if _name_type(field) == "bytes" and _name_type(read) == "string":
            reason = f"{_describe_type_change(read, field)}, which must be UTF-8"
            self._reject_values(written, reason, _is_utf8, "/w==")
        if _name_type(field) in _INTEGERS:
            self._compare_ranges(read, written)
        if are_enums:
            self._compare_enum_values(read.enum_type, written)
        self._compare_defaults(read, written)

    def _compare_ranges(self, read: Any, written: _WrittenField) -> None:
        """Report if the reader's integer field can't store a number that the written one can."""
        kept = _list_numbers(read)
        lost = _find_lost_number(_list_numbers(written.field), kept)
        if lost is not None:
            reason = f"{_describe_type_change(read, written.field)}, which can't hold {lost}"
            self._reject_values(written, reason, lambda number: number in kept, lost)

    def _compare_enum_values(self, read_enum: Any, written: _WrittenField) -> None:
        for value in written.field.enum_type.values:
            same = find_enum_value(read_enum, value)
            if same is not None and same.number != value.number:
                reason = f"{value.name} is {value.number} in the records, but {same.number} in the consumer's schema"
                self._reject_values(written, reason, value.number.__ne__, value.name)
            elif same is None or same.name != value.name:
                other = same or read_enum.values_by_number.get(value.number)
                reason = f"the consumer's schema reads {value.name} as {other.name if other else 'a bare number'}"
                self._add(ChangeVerdict.NOTE, written.place, reason)

    def _compare_defaults(self, read: Any, written: _WrittenField) -> None:
        field = written.field
        if read.is_repeated or field.is_required or _find_default(read) == _find_default(field):
            return
        is_set = _count_set([field], more_than=0)
        reason = "the defaults differ, so an unset field changes its value"
        self._break(
            field.containing_type, written.path, reason, {}, lambda message: not is_set(message), _name_field(field)
        )


def _has_case_of(reader: Any, oneof: Any) -> bool:
    """Whether the reader's message has any field of the writer's oneof in a oneof of its own."""
    for field in oneof.fields:
        read = reader.fields_by_number.get(field.number)
        if read is not None and read.containing_oneof:
            return True
    return False


def _is_misread(read: Any, written: Any) -> bool:
    """Whether two fields have different encodings, or one of them is a time and the other has a different type."""
    names = {_name_full_type(written), _name_full_type(read)}
    if len(names) > 1 and names & {TIMESTAMP, DURATION}:
        return True
    return _name_encoding(written) != _name_encoding(read)


def _name_encoding(field: Any) -> str:
    kind = _name_type(field)
    if kind in _INTEGERS:
        return _INTEGERS[kind][0]
    return "bytes" if kind == "string" else kind


def _name_full_type(field: Any) -> str:
    """The full name of a field's message or enum, or the name of its scalar type."""
    named = field.message_type or field.enum_type
    return str(named.full_name) if named else _name_type(field)


def _describe_type_change(read: Any, written: Any) -> str:
    old = _name_full_type(written)
    return f"the type is {old} in the records, but the consumer's schema has {_name_full_type(read)}"


def _is_utf8(data: bytes) -> bool:
    return data.decode(errors="ignore").encode() == data


def _find_lost_number(sent: range | list[int], kept: range | list[int]) -> int | None:
    """A number of ``sent`` that isn't in ``kept``, if there is any. A range is too long to try all its numbers."""
    if isinstance(sent, list):
        candidates = sent
    else:
        candidates = [sent[0], sent[-1]]
        if isinstance(kept, list):
            candidates += range(len(kept) + 1)  # the list is too short to contain all of these
    return next((number for number in candidates if number not in kept), None)


def _has_field(message: Any, field: Any) -> bool:
    return any((own.number, own.name) == (field.number, field.name) for own in list_members(message))


def _name_field(field: Any) -> str:
    """A field's name as in Protobuf's JSON, which has an extension's full name in brackets."""
    return f"[{field.full_name}]" if field.is_extension else str(field.name)


def _name_type(field: Any) -> str:
    return str(FieldDescriptorProto.Type.Name(field.type)).removeprefix("TYPE_").lower()


def _name_place(message: Any, path: _Path, name: str) -> str:
    top = path[0].containing_type if path else message
    return ".".join(filter(None, [top.name, *map(_name_field, path), name]))


def _make_sample(field: Any) -> Any:
    if is_map(field):
        return {"1": _make_sample(field.message_type.fields[1])}
    sample = field.enum_type.values[-1].name if field.enum_type else _SAMPLES.get(_name_type(field), 1)
    sample = _SAMPLES.get(getattr(field.message_type, "full_name", ""), sample)
    return [sample] if field.is_repeated else sample


def _list_numbers(field: Any) -> range | list[int]:
    """The values of an integer field. An open enum, as in proto3, holds any int32."""
    closed = field.enum_type and field.enum_type.is_closed
    return sorted({value.number for value in field.enum_type.values}) if closed else _INTEGERS[_name_type(field)][1]


def _find_default(field: Any) -> Any:
    default = field.default_value
    return default.encode() if isinstance(default, str) else repr(default) if isinstance(default, float) else default


def _list_values(message: Any, field: Any) -> Iterable[Any]:
    """The values that a message has in a field, its default included; for a map, its entries."""
    value = message.Extensions[field] if field.is_extension else getattr(message, field.name)
    if is_map(field):
        return [value.GetEntryClass()(key=key, value=value[key]) for key in value]
    return list(value) if field.is_repeated else [value]


def _count_set(fields: list[Any], *, more_than: int) -> _Test:
    numbers = {field.number for field in fields}
    return lambda message: sum(field.number in numbers for field, _ in message.ListFields()) > more_than
