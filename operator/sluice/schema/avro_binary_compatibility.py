"""Decide whether an Avro schema reads another one's bytes correctly without knowing which schema wrote them."""

from typing import Final

from sluice.schema.avro_types import AvroType, parse_avro
from sluice.schema.schema_text_and_versions import SchemaText

_SAME_ENCODING: Final = {("int", "long"), ("string", "bytes")}
"""A writer's type, and a wider one that is encoded alike."""


def has_same_layout(reader: SchemaText, writer: SchemaText, *, allows_renamed_types: bool = False) -> bool:
    """Whether each value of ``writer`` keeps its meaning when its bytes are decoded as a value of ``reader``."""
    try:
        pairs = [(parse_avro(reader.definition, reader.imports)[0], parse_avro(writer.definition, writer.imports)[0])]
    except ValueError:
        return False
    seen = set(pairs)
    # Walk both schemas in step. The loop appends the pairs of inner types to this list.
    for read, written in pairs:
        if not _fits(read, written) or not (allows_renamed_types or _keeps_name(read, written)):
            return False
        fields = ((own.type, other.type) for own, other in zip(read.fields, written.fields, strict=True))
        inner = {*fields, *zip(read.parts, written.parts, strict=False)} - seen
        seen |= inner
        pairs += inner
    return True


def _fits(read: AvroType, written: AvroType) -> bool:
    """Compare two types, but not the types within them. Symbols and branches may be added at the end."""
    if read.kind != written.kind and (written.kind, read.kind) not in _SAME_ENCODING:
        return False
    if (read.size, read.label, len(read.fields)) != (written.size, written.label, len(written.fields)):
        return False
    return _have_same_fields(read, written) and _keeps_symbols(read, written) and _keeps_branches(read, written)


def _keeps_name(read: AvroType, written: AvroType) -> bool:
    return not read.is_named or bool({written.name, _shorten(written.name)} & {_shorten(read.name), *read.aliases})


def _have_same_fields(read: AvroType, written: AvroType) -> bool:
    """Whether each field has the same name at the same place, or was renamed with an alias."""
    written_names = {field.name for field in written.fields}
    for new, old in zip(read.fields, written.fields, strict=True):
        is_renamed = old.name in new.aliases and new.name not in written_names
        if new.name != old.name and not is_renamed:
            return False
    return True


def _keeps_symbols(read: AvroType, written: AvroType) -> bool:
    return list(read.symbols[: len(written.symbols)]) == list(written.symbols)


def _keeps_branches(read: AvroType, written: AvroType) -> bool:
    """Whether no branch was removed, and none has moved to another index."""
    if len(read.parts) < len(written.parts):
        return False
    new_indexes = {branch.name: index for index, branch in enumerate(read.parts)}
    return all(new_indexes.get(branch.name, index) == index for index, branch in enumerate(written.parts))


def _shorten(name: str) -> str:
    return name.rpartition(".")[2]
