"""Match Protobuf's messages, enums and enum values between two schemas whose names may differ.

All arguments are descriptors.
"""

from enum import Enum, auto
from typing import Any

from sluice.schema.enum_names import match_name


class TypeLikeness(Enum):
    """The relation between a writer's message or enum, and the one that a reader has in its place."""

    SAME = auto()
    """Both have the same name, though perhaps in different packages."""
    RENAMED = auto()
    """Only the type's name has changed: its fields or values keep their names."""
    SIMILAR = auto()
    """The type's name has changed, and so have the names of some of its fields or values."""
    REPLACED = auto()
    """One of the schemas has both types, so the reader's is another type, though some fields or values are the same."""
    UNRELATED = auto()
    """They have different names, and no field or value in common."""


def list_members(named_type: Any) -> list[Any]:
    """The values of an enum, or the fields of a message with those that extensions add."""
    if hasattr(named_type, "values"):
        return list(named_type.values)
    extensions = named_type.file.pool.FindAllExtensions(named_type) if named_type.is_extendable else ()
    return [*named_type.fields, *sorted(extensions, key=lambda field: field.number)]


def find_enum_value(enum: Any, written: Any) -> Any:
    """The value of ``enum`` that has the name of another enum's value, with or without its prefix; or None."""
    own, other = ((descriptor.name, descriptor.values_by_name) for descriptor in (written.type, enum))
    return None if (name := match_name([written.name], own, other)) is None else enum.values_by_name[name]


def judge_likeness(reader: Any, writer: Any) -> TypeLikeness:
    """Tell a renamed message or enum from another one. Names aren't encoded, so only the fields can show it."""
    if reader.name == writer.name:
        return TypeLikeness.SAME
    read = {member.number: member for member in list_members(reader)}
    written = list_members(writer)
    with_same_number = [member for member in written if member.number in read]
    is_enum = hasattr(reader, "values")
    if is_enum:
        keep_names = [bool(find_enum_value(reader, member)) for member in with_same_number]
    else:
        keep_names = [read[member.number].name == member.name for member in with_same_number]
    if not any(keep_names) and (read or written):
        return TypeLikeness.UNRELATED
    if _has_namesake(reader, writer) or _has_namesake(writer, reader):
        return TypeLikeness.REPLACED
    return TypeLikeness.RENAMED if all(keep_names) else TypeLikeness.SIMILAR


def _has_namesake(own: Any, other: Any) -> bool:
    """Whether the schema of ``own`` also has a type with the name of ``other``, in the package of either."""
    pool, relative = own.file.pool, other.full_name.removeprefix(f"{other.file.package}.")
    find = pool.FindEnumTypeByName if hasattr(other, "values") else pool.FindMessageTypeByName
    for name in (other.full_name, f"{own.file.package}.{relative}".removeprefix(".")):
        try:
            find(name)
        except KeyError:
            continue
        return True
    return False
