"""A schema as text, with all that is needed to compile it, and the versions of a topic's schema."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from sluice.schema.schema_comments import defines_only_options, list_protobuf_imports

if TYPE_CHECKING:
    from sluice.api.schema import SchemaSource, TopicSchema

_MOST_CHARACTERS: Final = 1_000_000
_MOST_IMPORTS: Final = 100


@dataclass(frozen=True, slots=True, kw_only=True)
class SchemaText:
    """One version of a schema. ``imports``: pairs of a name by which ``definition`` refers to a file, and its text."""

    format: str
    definition: str
    imports: tuple[tuple[str, str], ...] = ()
    message: str | None = None
    """Protobuf: the full name of the values' message. None: the first of ``definition``."""
    descriptors: str | None = None
    """Protobuf: the compiled files, in Base64. With them, compiling starts no process."""
    checks_formats: bool = True
    """JSON Schema: whether the keyword ``format`` is checked."""
    framed: bool = False
    """Avro: whether payloads have Confluent's framing, in which a schema of only ``bytes`` has no length."""


@dataclass(frozen=True, slots=True)
class SchemaVersion:
    """A schema, with the id or GUID by which records name it. ``number``: its version in the registry's subject."""

    text: SchemaText
    id: int | None = None
    guid: str | None = None
    number: int | None = None


def check_text_limits(text: SchemaText) -> None:
    """Raise a ValueError if a schema has too many imports, or is too long with them."""
    if len(text.imports) > _MOST_IMPORTS:
        raise ValueError(f"it has more than {_MOST_IMPORTS} imports")
    if len(text.definition) + sum(len(name) + len(file) for name, file in text.imports) > _MOST_CHARACTERS:
        raise ValueError(f"with its imports, it is longer than {_MOST_CHARACTERS:,} characters")


def make_text(spec: TopicSchema, source: SchemaSource | None = None) -> SchemaText:
    """The text of a Topic's current version, or of ``source`` with the Topic's options."""
    own = source or spec
    files = own.imports or {}
    # An earlier version may use the current version's imports that only define options, such as Protovalidate's file.
    # That file is so large that a copy in each version would soon exceed the size limit of an object.
    shared = {name: file for name, file in (spec.imports or {}).items() if defines_only_options(name)}
    if shared and not any(map(defines_only_options, files)):
        texts = [own.definition or "", *files.values()]
        if any(name in shared for text in texts for name in list_protobuf_imports(text)):
            files = files | shared
    imports = tuple(sorted(files.items()))
    message = own.message or spec.message
    return SchemaText(
        format=spec.format.value,
        definition=own.definition or "",
        imports=imports,
        message=message,
        checks_formats=spec.check_formats,
    )


def list_declared_versions(spec: TopicSchema) -> tuple[SchemaVersion, ...]:
    """The versions that a Topic has in its own spec, oldest first. The last is its ``definition``."""
    earlier = [SchemaVersion(make_text(spec, v), v.id, v.guid, n) for n, v in enumerate(spec.versions or (), 1)]
    number = None if spec.versions is None else len(earlier) + 1
    return (*earlier, SchemaVersion(make_text(spec), spec.schema_id, spec.schema_guid, number))
