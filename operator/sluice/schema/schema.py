"""Check a Topic's schema (JSON Schema or Avro), and validate record values against it.

The libraries are loaded when they are needed: most topics have no schema, and most replays look at no value.
"""

import json
import lzma
from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sluice.api.choices import Framing, SchemaFormat
from sluice.manifests.names import content_hash
from sluice.schema.format_interface import CompiledSchema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion, list_declared_versions, make_text

if TYPE_CHECKING:
    from sluice.api.schema import TopicSchema

_CACHE_SIZE: Final = 1024

_ROLE_KEYS: Final = ("schema", "sourceSchema", "targetSchema")
"""Names of the fields of `Schemas` in JSON."""
_BY_TARGET_KEY: Final = "schemaByTarget"
_MAP_KEY: Final = "schemaMap"


@dataclass(frozen=True, slots=True, kw_only=True)
class Schema:
    """A topic's schema, as a worker gets it. The fields up to ``checks_formats`` describe the current version.

    ``versions``: all versions that records may name, oldest first, and the current one among them if it has an id. Any
    other id is then invalid. Without ``versions``, ``definition`` reads every value, or only those with ``schema_id``.
    Without framing, records name no version, so there is at most the current one.
    ``key_versions``: the same for keys with ``key_framing``. ``registry``: the URL of the ids' registry.
    """

    format: str
    definition: str
    framing: str = Framing.NONE.value
    schema_id: int | None = None
    imports: tuple[tuple[str, str], ...] = ()
    message: str | None = None
    descriptors: str | None = None
    checks_formats: bool = True
    versions: tuple[SchemaVersion, ...] = ()
    key_framing: str = Framing.NONE.value
    key_versions: tuple[SchemaVersion, ...] = ()
    registry: str | None = None

    @classmethod
    def of(cls, spec: TopicSchema, *, keeps_earlier: bool = False) -> Schema:
        """Copy a Topic's ``spec.schema``, without what a registry has: ``context.schemas.resolve`` adds that.

        ``keeps_earlier``: also without framing, keep the earlier versions, for the check of expressions.
        """
        text, versions = make_text(spec), () if spec.versions is None else list_declared_versions(spec)
        return cls(
            format=text.format,
            definition=text.definition,
            framing=spec.framing.value,
            schema_id=spec.schema_id,
            imports=text.imports,
            message=text.message,
            checks_formats=text.checks_formats,
            versions=versions if spec.framing is Framing.CONFLUENT or keeps_earlier else versions[-1:],
            key_framing=spec.key_framing.value,
        )

    @property
    def text(self) -> SchemaText:
        """The current version's text."""
        return SchemaText(
            format=self.format,
            definition=self.definition,
            imports=self.imports,
            message=self.message,
            descriptors=self.descriptors,
            checks_formats=self.checks_formats,
        )

    @property
    def current(self) -> SchemaVersion:
        """The current version, with the id, GUID and number that it has in ``versions``."""
        named = (v for v in self.versions if v.id == self.schema_id and (v.id is not None or v.text == self.text))
        return replace(next(named, SchemaVersion(self.text, self.schema_id)), text=self.text)

    @property
    def hash(self) -> str:
        """The hash that identifies this schema in a replay's plan."""
        parts: list[Any] = [self.format, self.definition, self.framing]
        if self.schema_id is not None:
            parts.append(self.schema_id)
        # A schema that sets no other fields is identified by these parts alone.
        if self == Schema(
            format=self.format, definition=self.definition, framing=self.framing, schema_id=self.schema_id
        ):
            return content_hash(parts)
        # In a registry an id stands for its text, which the registry may have rewritten.
        includes_texts = self.registry is None
        versions = [
            [_outline_version(version, with_text=includes_texts) for version in self.versions],
            [_outline_version(version, with_text=includes_texts) for version in self.key_versions],
        ]
        texts = [self.definition, self.imports] if includes_texts else False
        options = [self.format, self.framing, self.schema_id, self.message, self.checks_formats, self.key_framing]
        return content_hash([*options, texts, versions])

    def as_json(self) -> dict[str, Any]:
        """Serialize the schema, for the ledger and a worker's assignment. Unset fields are left out."""
        named = {"format": self.format, "definition": self.definition, "framing": self.framing}
        optional = {"schema_id": self.schema_id, "packed": _pack(self)}
        return named | {name: value for name, value in optional.items() if value is not None}

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> Schema:
        """Parse the result of `as_json`."""
        added = json.loads(lzma.decompress(b64decode(value["packed"]))) if "packed" in value else {}
        for name in added.keys() & {"versions", "key_versions"}:
            added[name] = tuple(
                SchemaVersion(**version | {"text": SchemaText(**_read_imports(version["text"]))})
                for version in added[name]
            )
        return cls(**{name: part for name, part in value.items() if name != "packed"}, **_read_imports(added))


def _outline_version(version: SchemaVersion, *, with_text: bool) -> list[Any]:
    """The parts of a version that count for a schema's hash."""
    text_hash = _hash_text(version.text) if with_text else False
    return [version.id, version.guid, version.number, text_hash]


@lru_cache(_CACHE_SIZE)
def _hash_text(text: SchemaText) -> str:
    return content_hash([text.definition, text.imports, text.message])


@lru_cache(16)
def _pack(schema: Schema) -> str | None:
    """The set fields after ``schema_id``, compressed. zlib would not see that long versions repeat each other."""
    plain = asdict(
        Schema(format=schema.format, definition=schema.definition, framing=schema.framing, schema_id=schema.schema_id)
    )
    added = {name: value for name, value in asdict(schema).items() if value != plain[name]}
    return b64encode(lzma.compress(json.dumps(added).encode(), preset=1)).decode() if added else None


def _read_imports(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {**fields, "imports": tuple((name, text) for name, text in fields.get("imports", ()))}


def compile_schema(text: SchemaText) -> CompiledSchema:
    """Compile one version of a schema. Raises a ValueError that says what is invalid."""
    from sluice.schema.compiled_schema_cache import compile_unless_cached  # late: it imports the cache's library

    return compile_unless_cached(text)


@dataclass(frozen=True, slots=True, kw_only=True)
class VersionMapping:
    """A `SchemaMapping` of a plan, as a worker gets it. ``cel``: the expression, if ``by`` is that."""

    version: int
    by: str
    from_id: int | None = None
    from_guid: str | None = None
    to_id: int | None = None
    to_guid: str | None = None
    key: bool = False
    cel: str | None = None


ByTarget = tuple[tuple[str, Schema], ...]
"""Pairs of a target topic and its schema, sorted by topic."""


@dataclass(frozen=True, slots=True)
class Schemas:
    """The schemas of one topic's values in a replay, frozen at planning regardless of later changes to the Topics.

    ``validate_with`` is the target's, if the replay validates values; ``read_by`` the source's, if it decodes
    values that aren't plain JSON; ``read_there`` the target's, likewise. ``mappings`` convert records from the one to
    the other. In a redrive, ``by_target`` replaces ``validate_with`` with the schemas of all targets that have one.
    """

    validate_with: Schema | None = None
    read_by: Schema | None = None
    read_there: Schema | None = None
    by_target: ByTarget = ()
    mappings: tuple[VersionMapping, ...] = ()

    @property
    def validation_hash(self) -> str | None:
        """The hash of all schemas that the replay validates against; None if it validates nothing."""
        if self.by_target:
            return content_hash([[topic, schema.hash] for topic, schema in self.by_target])
        return self.validate_with.hash if self.validate_with else None

    def schema_for(self, topic: str) -> Schema | None:
        """The schema that values for ``topic`` are validated against."""
        return dict(self.by_target).get(topic, self.validate_with)

    def as_json(self) -> dict[str, Any]:
        """Serialize the schemas that are set, for the ledger and a worker's assignment."""
        by_role = dict(zip(_ROLE_KEYS, (self.validate_with, self.read_by, self.read_there), strict=True))
        fields = {name: schema.as_json() for name, schema in by_role.items() if schema}
        each = {topic: schema.as_json() for topic, schema in self.by_target}
        optional = {_BY_TARGET_KEY: each, _MAP_KEY: [asdict(mapping) for mapping in self.mappings]}
        return fields | {name: value for name, value in optional.items() if value}

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> Schemas:
        """Parse the result of `as_json`, ignoring other keys."""
        validate_with, read_by, read_there = (
            Schema.read(value[name]) if name in value else None for name in _ROLE_KEYS
        )
        each = tuple((topic, Schema.read(schema)) for topic, schema in sorted(value.get(_BY_TARGET_KEY, {}).items()))
        return cls(
            validate_with,
            read_by,
            read_there,
            each,
            tuple(VersionMapping(**mapping) for mapping in value.get(_MAP_KEY, ())),
        )


NO_SCHEMAS: Final = Schemas()


@lru_cache(_CACHE_SIZE)
def find_schema_error(spec: TopicSchema) -> str | None:
    """The error in a schema, with its location; None if the schema is valid."""
    try:
        check_schema(Schema.of(spec))
    except ValueError as error:
        return f"spec.schema.definition isn't a valid {_FORMAT_NAMES[spec.format]}: {error}"
    return None


def check_schema(schema: Schema) -> None:
    """Raise a ValueError if the schema is invalid, or is a schema registry's whole answer, which accepts any value."""
    try:
        parsed = json.loads(schema.definition)
    except ValueError, RecursionError:
        parsed = None  # `compile_schema` says where
    wrapped = isinstance(parsed, dict) and isinstance(parsed.get("schema"), str)
    if wrapped and parsed.keys().isdisjoint({"type", "$schema", "$ref", "properties"}):
        raise ValueError('it is the response of a schema registry; use only the text in its field "schema"')
    compile_schema(schema.text)


_FORMAT_NAMES: Final = {
    SchemaFormat.JSON_SCHEMA: "JSONSchema",
    SchemaFormat.AVRO: "Avro schema",
    SchemaFormat.PROTOBUF: "Protobuf schema",
}
