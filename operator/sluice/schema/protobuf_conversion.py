"""Converts Protobuf messages in a migration, matching fields by their numbers and enum values by their names."""

from typing import Any, cast

from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet

from sluice.schema.format_interface import ChangeVerdict, MigrationChanges, MisfitError
from sluice.schema.protobuf_comparison import MessageComparison
from sluice.schema.protobuf_names import list_members
from sluice.schema.protobuf_values import find_enum_number, is_map, list_enum_values
from sluice.schema.tagged_values import ProtobufEnumValues

_Edits = list[tuple[Any, Any]]
"""Fields of the reader's message, each with its new numbers, or with the edits of the messages in it."""


class MessageConversion(MessageComparison):
    """A comparison in which an enum may have other numbers, and the renumbering of the writer's messages."""

    def __init__(self, reader: Any, writer: Any, *, are_named: bool) -> None:
        """``reader`` and ``writer`` are descriptors; ``are_named`` is as in `compare_values`."""
        super().__init__()
        self._converted: list[str] = []
        self._renumbered: dict[tuple[Any, Any], list[tuple[Any, Any]]] = {}
        """For a pair of messages, the pairs of their fields that are, or contain, enums with other numbers."""
        self.compare_values(reader, writer, are_named=are_named)
        self._add_outer_fields()

    @property
    def renumbers(self) -> bool:
        """Whether payloads have to be written again."""
        return bool(self._renumbered)

    def _converts_enum(self, read: Any, written: Any, place: str) -> bool:
        """Return whether an enum field's values need new numbers in the target. If so, record the conversion."""
        numbers, missing = {}, []
        for number, value in list_enum_values(written.enum_type).items():
            try:
                numbers[number] = find_enum_number(read, value)
            except MisfitError:
                missing.append(str(value.name))
        if not missing and all(old == new for old, new in numbers.items()):
            return False
        self._renumbered.setdefault((read.containing_type, written.containing_type), []).append((read, written))
        self._converted.append(f"{place} is converted by the name of the enum value, so its number can change")
        if missing:
            listed = ", ".join(missing[:5]) + (", …" if missing[5:] else "")
            self._add(ChangeVerdict.BREAKING, place, f"the target's enum doesn't include {listed}")
        return True

    def _list_messages(self) -> list[tuple[Any, Any]]:
        return [pair for pair in self.pairs if hasattr(pair[0], "fields")]

    def _add_outer_fields(self) -> None:
        """Extend ``_renumbered`` by the fields that lead to its messages, at any depth.

        ``_renumbered`` maps a pair of the reader's and the writer's message types to the pairs of their fields that
        need new enum numbers. A field that contains such a message has to be visited too.
        """
        if not self._renumbered:
            return
        outer = self._group_fields_by_message()
        todo = list(self._renumbered)
        for inner in todo:  # the list grows during the loop
            for read, written in outer.get(inner, ()):
                pair = read.containing_type, written.containing_type
                if pair not in self._renumbered:
                    todo.append(pair)
                self._renumbered.setdefault(pair, []).append((read, written))

    def _group_fields_by_message(self) -> dict[tuple[Any, Any], list[tuple[Any, Any]]]:
        """The reader's and the writer's fields with equal numbers, grouped by the pair of their message types."""
        groups: dict[tuple[Any, Any], list[tuple[Any, Any]]] = {}
        for reader, writer in self._list_messages():
            by_number = {field.number: field for field in list_members(reader)}
            for written in list_members(writer):
                read = by_number.get(written.number)
                if read is not None:
                    groups.setdefault((read.message_type, written.message_type), []).append((read, written))
        return groups

    def describe(self) -> MigrationChanges:
        """The effects on the writer's values."""
        dropped, defaulted = [], []
        for reader, writer in self._list_messages():
            read, written = ({field.number: field.name for field in list_members(of)} for of in (reader, writer))
            gone = (name for number, name in written.items() if number not in read)
            dropped += [f"{writer.name}.{name} (its bytes are kept as an unknown field)" for name in gone]
            defaulted += [f"{reader.name}.{name}" for number, name in read.items() if number not in written]
        differences = [difference for difference in self.differences if not difference.is_ignored]
        return MigrationChanges(differences, dropped, defaulted, self._converted)

    def renumber(self, message: Any, reader_class: Any) -> bytes:
        """The reader's payload for a message of the writer, which is used up. Raises MisfitError."""
        # The reader's parser would set aside the numbers that its enums lack, so it gets the message without them.
        edits = self._take_enums(message, reader_class.DESCRIPTOR)
        try:
            converted = reader_class.FromString(message.SerializePartialToString())
            _put_enums(converted, edits)
        except DecodeError:
            raise MisfitError(f"it isn't a {reader_class.DESCRIPTOR.full_name} in Protobuf's encoding") from None
        except ValueError:
            raise MisfitError("an enum has a number that neither schema lists") from None
        return bytes(converted.SerializePartialToString(deterministic=True))

    def _take_enums(self, message: Any, reader: Any) -> _Edits:
        """Remove the enums that have to be renumbered from a message, and return their numbers for the reader.

        ``reader`` is the descriptor of the target's message. The result pairs each affected field of the reader with a
        dict by map key or list index. Its values are the new numbers, or the edits of a nested message.
        """
        edits: _Edits = []
        for read, written in self._renumbered.get((reader, message.DESCRIPTOR), ()):
            # `new` and `old` are the fields that contain the values. For a map, that is the value field of its entries.
            was_map = is_map(written)
            new = read
            old = written
            if is_map(read):
                new = read.message_type.fields_by_name["value"]
            elif was_map:
                raise MisfitError(f"the enums in {written.full_name} can't be renumbered, since it is no longer a map")
            if was_map:
                old = written.message_type.fields_by_name["value"]
            values = _index_values(message, written, has_keys=was_map)
            if old.enum_type is None:
                edits.append((read, {at: self._take_enums(value, new.message_type) for at, value in values.items()}))
            else:
                edits.append((read, _renumber_values(message, written, values, old.enum_type, new)))
        return edits


def _index_values(message: Any, field: Any, *, has_keys: bool) -> dict[Any, Any]:
    """The values of a field, by their keys in a map or by their indexes. A single value has the index 0."""
    content = message.Extensions[field] if field.is_extension else getattr(message, field.name)
    if has_keys:
        return dict(content)
    if field.is_repeated:
        return dict(enumerate(content))
    return {0: content} if _has_value(message, field) else {}


def _renumber_values(message: Any, field: Any, values: dict[Any, int], enum: Any, new_field: Any) -> dict[Any, Any]:
    """Clear a field of a message, and return the numbers that its ``values`` of ``enum`` have in ``new_field``."""
    if enum.is_closed:
        # Protobuf's parser moves a number that a closed enum doesn't list to the unknown fields.
        unknown_fields = cast(Any, UnknownFieldSet(message))
        if any(unknown.field_number == field.number for unknown in unknown_fields):
            raise MisfitError(f"{field.full_name} has a number that its enum doesn't list")
    named: ProtobufEnumValues = list_enum_values(enum)
    renumbered = {at: find_enum_number(new_field, named[number]) for at, number in values.items()}
    if field.is_extension:
        message.ClearExtension(field)
    else:
        message.ClearField(field.name)
    return renumbered


def _has_value(message: Any, field: Any) -> bool:
    """Whether a single field is set, or stands for a value while it is unset."""
    if not field.has_presence or (field.has_default_value and not field.containing_oneof):
        return True
    return bool(message.HasExtension(field) if field.is_extension else message.HasField(field.name))


def _put_enums(message: Any, edits: _Edits) -> None:
    """Write the renumbered enum values in ``edits`` to ``message``. A value that is a list edits a nested message."""
    for field, values in edits:
        content = message.Extensions[field] if field.is_extension else getattr(message, field.name)
        for key_or_index, value in values.items():
            if isinstance(value, list):
                _put_enums(content[key_or_index] if field.is_repeated else content, value)
            elif is_map(field):
                content[key_or_index] = value
            elif field.is_repeated:
                # `_renumber_values` has cleared the field, and the values are in the order of their indexes.
                content.append(value)
            elif field.is_extension:
                message.Extensions[field] = value
            else:
                setattr(message, field.name, value)
