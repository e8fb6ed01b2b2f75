"""Check a Topic's schema (JSON Schema or Avro), and validate record values against it.

The libraries are loaded when they are needed: most topics have no schema, and most replays look at no value.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from sluice.api.choices import Framing, SchemaFormat
from sluice.manifests.names import content_hash
from sluice.plan.schema.avro import AvroSchema
from sluice.plan.schema.compiled import MisfitError, Violation

if TYPE_CHECKING:
    from sluice.api.schema import TopicSchema

MAGIC: Final = 0
PREFIX: Final = 5
"""Bytes of Confluent's framing: a zero and the id."""
_CACHE_SIZE: Final = 1024

_ROLE_KEYS: Final = ("schema", "sourceSchema", "targetSchema")
"""Names of the fields of `Schemas` in JSON."""
_BY_TARGET_KEY: Final = "schemaByTarget"

Validator = Callable[[bytes], Violation | None]


@dataclass(frozen=True, slots=True)
class Schema:
    """A topic's schema, as a worker gets it. ``schema_id``: the only id allowed in Confluent framing, if set."""

    format: str
    definition: str
    framing: str = Framing.NONE.value
    schema_id: int | None = None

    @classmethod
    def of(cls, spec: TopicSchema) -> Schema:
        """Copy a Topic's ``spec.schema``."""
        return cls(spec.format.value, spec.definition, spec.framing.value, spec.schema_id)

    @property
    def hash(self) -> str:
        """The hash that identifies this schema in a replay's plan."""
        parts = [self.format, self.definition, self.framing]
        return content_hash(parts if self.schema_id is None else [*parts, self.schema_id])


ByTarget = tuple[tuple[str, Schema], ...]
"""Pairs of a target topic and its schema, sorted by topic."""


def omit_unset_id(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """A ``dict_factory`` for `dataclasses.asdict` that drops an unset ``schema_id``, which earlier releases reject."""
    return {name: value for name, value in pairs if name != "schema_id" or value is not None}


@dataclass(frozen=True, slots=True)
class Schemas:
    """The schemas of one topic's values in a replay, frozen at planning regardless of later changes to the Topics.

    ``validate_with`` is the target's, if the replay validates values; ``read_by`` the source's, if it decodes Avro
    values; ``read_there`` the target's, if it decodes Avro values there. In a redrive, ``by_target`` replaces
    ``validate_with`` with the schemas of all targets that have one.
    """

    validate_with: Schema | None = None
    read_by: Schema | None = None
    read_there: Schema | None = None
    by_target: ByTarget = ()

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
        fields = {name: asdict(schema, dict_factory=omit_unset_id) for name, schema in by_role.items() if schema}
        each = {topic: asdict(schema, dict_factory=omit_unset_id) for topic, schema in self.by_target}
        return fields | ({_BY_TARGET_KEY: each} if each else {})

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> Schemas:
        """Parse the result of `as_json`, ignoring other keys."""
        validate_with, read_by, read_there = (Schema(**value[name]) if name in value else None for name in _ROLE_KEYS)
        each = tuple((topic, Schema(**schema)) for topic, schema in sorted(value.get(_BY_TARGET_KEY, {}).items()))
        return cls(validate_with, read_by, read_there, each)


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
    except (ValueError, RecursionError):
        parsed = None  # `make_validator` says where
    wrapped = isinstance(parsed, dict) and isinstance(parsed.get("schema"), str)
    if wrapped and parsed.keys().isdisjoint({"type", "$schema", "$ref", "properties"}):
        raise ValueError('it is the answer of a schema registry; use only the text in its field "schema"')
    make_validator(schema)


def make_validator(schema: Schema) -> Validator:
    """Compile a schema into a function that returns the violation of a non-null record value, or None.

    Raises:
        ValueError: the schema is invalid; the message says where.
    """
    validate = _FORMATS[SchemaFormat(schema.format)](schema.definition)
    return _with_framing(validate, schema.schema_id) if schema.framing == Framing.CONFLUENT else validate


def _with_framing(validate: Validator, schema_id: int | None) -> Validator:
    def framed(value: bytes) -> Violation | None:
        if len(value) < PREFIX or value[0] != MAGIC:
            return _violation("it doesn't begin with a zero byte and a schema's id (framing: Confluent)")
        if schema_id is not None and (other := int.from_bytes(value[1:PREFIX])) != schema_id:
            return _violation(f"it was written with schema id {other}, and the topic's schema has {schema_id}")
        misfit = validate(value[PREFIX:])
        if misfit is None:
            return None
        written = f" (written with schema id {int.from_bytes(value[1:PREFIX])})"
        return misfit[0] + written, misfit[1] + written

    return framed


def _json_schema(definition: str) -> Validator:
    # Both are compiled: one core validates 375,000 records of 80 bytes a second, and 8,000 with jsonschema and json.
    import jsonschema_rs as library
    import orjson

    try:
        parsed = orjson.loads(definition)
    except orjson.JSONDecodeError as error:
        raise ValueError(f"it isn't JSON: {error}") from None
    if not isinstance(parsed, dict | bool):
        raise ValueError("it has to be an object: {…}")
    try:
        # References are never fetched, and regular expressions run in linear time.
        validator = library.validator_for(
            parsed, validate_formats=True, offline=True, pattern_options=library.RegexOptions()
        )
    except library.ValidationError as error:
        where = _pointer(error.instance_path)
        raise ValueError(f"at {where}: {error.message}" if where else error.message) from None
    except ValueError as error:
        raise ValueError(str(error)) from None
    loads, unreadable, is_valid = orjson.loads, orjson.JSONDecodeError, validator.is_valid

    def validate(value: bytes) -> Violation | None:
        try:
            read = loads(value)
        except unreadable as error:
            return _violation(f"it isn't JSON: {error}")
        try:
            if is_valid(read):
                return None
            first = next(iter(validator.iter_errors(read)))
        except ValueError as error:  # nested too deeply
            return _violation(f"it can't be validated: {error}")
        where = _pointer(first.instance_path)
        return (
            f"it doesn't match the schema at {_pointer(first.schema_path) or 'its top'}",
            f"at {where}: {first.message}" if where else first.message,
        )

    return validate


def _avro(definition: str) -> Validator:
    misfit = AvroSchema(definition).misfit

    def validate(value: bytes) -> Violation | None:
        return None if (problem := misfit(value)) is None else _violation(problem)

    return validate


def avro_reader(schema: Schema) -> Callable[[bytes], Any]:
    """A reader for values of an Avro schema; it raises MisfitError for a value that doesn't match.

    Raises:
        ValueError: the schema is invalid; the message says where.
    """
    validate, read = make_validator(schema), AvroSchema(schema.definition).read
    begin = PREFIX if schema.framing == Framing.CONFLUENT else 0

    def reader(value: bytes) -> Any:
        if (misfit := validate(value)) is not None:
            raise MisfitError(misfit[0])
        return read(value, begin)

    return reader


def _pointer(path: Iterable[str | int]) -> str:
    return "".join(f"/{str(part).replace('~', '~0').replace('/', '~1')}" for part in path)


def _violation(reason: str) -> Violation:
    return reason, reason


_FORMATS: Final[dict[SchemaFormat, Callable[[str], Validator]]] = {
    SchemaFormat.JSON_SCHEMA: _json_schema,
    SchemaFormat.AVRO: _avro,
}
_FORMAT_NAMES: Final = {SchemaFormat.JSON_SCHEMA: "JSONSchema", SchemaFormat.AVRO: "Avro schema"}
