"""The rules in a worker's plan that apply to single records. Without any rules, whole batches are copied."""

from collections.abc import Mapping
from dataclasses import dataclass, fields, is_dataclass, replace
from typing import Any, Final

from sluice.api.choices import DeadLetterFormat, OnError, OnInvalid
from sluice.plan.records.dead_letter_owners import SharingGroups
from sluice.schema.schema import ByTarget, Schema, Schemas, VersionMapping

_LATER: Final = frozenset(
    {
        "origin",
        "drop_prefixes",
        "latest_per_key",
        "skip_superseded",
        "skip_present",
        "id_header",
        "id_field",
        "expression",
        "read_by",
        "read_there",
        "values",
        "mappings",
        "keeps_tombstones",
        "target_is_older",
    }
)
"""Fields that are serialized only if set, since workers of an earlier release don't know them."""


@dataclass(frozen=True, slots=True)
class BytesMatch:
    """Condition on a key or a header's value. Exactly one field is set, unless any value matches."""

    exact: tuple[str, ...] = ()
    prefix: tuple[str, ...] = ()
    regex: str | None = None

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> BytesMatch:
        """Parse a condition from the plan's JSON."""
        return cls(tuple(value["exact"]), tuple(value["prefix"]), value["regex"])


@dataclass(frozen=True, slots=True)
class HeaderRule:
    """Requires a header ``name`` that matches ``value`` (None: any value), or with ``absent`` forbids it."""

    name: str
    value: BytesMatch | None = None
    absent: bool = False


@dataclass(frozen=True, slots=True)
class DeadLetterTopic:
    """The topic for invalid records, on the target's cluster; ``job`` is how their headers name the replay."""

    topic: str
    topic_id: str
    max_batch_bytes: int
    job: str


@dataclass(frozen=True, slots=True)
class ValueRule:
    """Validation of values. ``full``: reports of invalid records include the full message, and parts of key and value.

    In a redrive values must match their target topic's schema in ``by_target``, and there is no single ``schema``.
    """

    schema: Schema | None
    on_invalid: str
    full: bool = False
    dead_letters: DeadLetterTopic | None = None
    by_target: ByTarget = ()

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> ValueRule:
        """Parse a validation rule from the plan's JSON."""
        dead = value["dead_letters"]
        return cls(
            _schema(value["schema"]),
            OnInvalid(value["on_invalid"]).value,
            value["full"],
            None if dead is None else DeadLetterTopic(**dead),
            tuple((topic, Schema.read(schema)) for topic, schema in value.get("by_target", ())),
        )


@dataclass(frozen=True, slots=True)
class ExpressionRule:
    """A CEL expression that selects records. ``on_error`` decides about records that it can't be evaluated for."""

    cel: str
    framed: bool
    on_error: str

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> ExpressionRule:
        """Parse an expression rule from the plan's JSON."""
        return cls(value["cel"], value["framed"], OnError(value["on_error"]).value)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordRules:
    """Rules that select records and change them.

    ``hash_range`` is in per cent of murmur2's range, from (inclusive) and to (exclusive). ``mark`` is the value of the
    header ``sluice-replay-job``; None: records get no marks. ``origin`` stands before the source's topic in the header
    ``sluice-replay-source``, where the source is another cluster's: topics of two clusters may have the same name.

    ``drop_prefixes``: name prefixes of headers that are left out as well, unless they are renamed.

    ``latest_per_key``, ``skip_superseded`` and ``skip_present`` leave out what is superseded, by the range itself or by
    the target, and what is in the target: known by its provenance, by the value of ``id_header``, or by what the value
    has at the end of ``id_field``, names from the outermost on.

    ``read_by``: the schema of values for ``expression`` and ``id_field``; ``read_there``: the one by which others write
    to the target. None: they are JSON. ``mappings`` convert records from the one to the other.

    ``keeps_tombstones``: a tombstone that the filter doesn't match is judged by its key, as `TombstoneKeeper` does.
    ``target_is_older``: the target's records are known to precede such tombstones, whatever their timestamps.
    """

    key: BytesMatch | None = None
    hash_range: tuple[int, int] | None = None
    headers: tuple[HeaderRule, ...] = ()
    exclude_replayed: bool = False
    drop: tuple[str, ...] = ()
    rename: tuple[tuple[str, str], ...] = ()
    mark: str | None = None
    latest_per_key: bool = False
    skip_superseded: bool = False
    skip_present: bool = False
    id_header: str | None = None
    id_field: tuple[str, ...] = ()
    expression: ExpressionRule | None = None
    read_by: Schema | None = None
    read_there: Schema | None = None
    values: ValueRule | None = None
    drop_prefixes: tuple[str, ...] = ()
    origin: str = ""
    mappings: tuple[VersionMapping, ...] = ()
    keeps_tombstones: bool = False
    target_is_older: bool = False

    @property
    def remembers(self) -> bool:
        """Whether the rules deduplicate, so that the range or the target must be scanned first."""
        return self.latest_per_key or self.skip_superseded or self.skip_present

    def by(self, schemas: Schemas) -> RecordRules:
        """A copy of the rules for a topic whose values use other ``schemas``."""
        validate_with, values = schemas.validate_with, self.values
        if values is not None and validate_with is not None:
            values = replace(values, schema=validate_with)
        return replace(
            self, read_by=schemas.read_by, read_there=schemas.read_there, values=values, mappings=schemas.mappings
        )

    def as_json(self) -> dict[str, Any] | None:
        """Serialize the rules; None if there are none. Unset newer fields are left out, for earlier releases."""
        if self == NO_RULES:
            return None
        return {name: part for name, part in _serialize(self).items() if part or name not in _LATER}

    @classmethod
    def read(cls, value: Mapping[str, Any] | None) -> RecordRules:
        """Parse the record rules from the plan's JSON; None gives `NO_RULES`."""
        if value is None:
            return NO_RULES
        key = value["key"]
        hash_range = value["hash_range"]
        values = value.get("values")
        expression = value.get("expression")
        parsed = {
            "key": None if key is None else BytesMatch.read(key),
            "hash_range": None if hash_range is None else (hash_range[0], hash_range[1]),
            "headers": tuple(map(_read_header_rule, value["headers"])),
            "drop": tuple(value["drop"]),
            "drop_prefixes": tuple(value.get("drop_prefixes", ())),
            "values": None if values is None else ValueRule.read(values),
            "expression": None if expression is None else ExpressionRule.read(expression),
            "read_by": _schema(value.get("read_by")),
            "read_there": _schema(value.get("read_there")),
            "mappings": tuple(VersionMapping(**mapping) for mapping in value.get("mappings", ())),
            "id_field": tuple(value.get("id_field", ())),
            "rename": tuple((old, new) for old, new in value["rename"]),
        }
        return cls(**{**value, **parsed})


def _read_header_rule(rule: Mapping[str, Any]) -> HeaderRule:
    name = rule["name"]
    match = None if rule["value"] is None else BytesMatch.read(rule["value"])
    return HeaderRule(name, match, rule["absent"])


def _schema(value: Mapping[str, Any] | None) -> Schema | None:
    return None if value is None else Schema.read(value)


def _serialize(value: Any) -> Any:
    """As `dataclasses.asdict`, with schemas in their own form."""
    if isinstance(value, Schema):
        return value.as_json()
    if is_dataclass(value):
        return {field.name: _serialize(getattr(value, field.name)) for field in fields(value)}
    return tuple(map(_serialize, value)) if isinstance(value, tuple) else value


NO_RULES: Final = RecordRules()


@dataclass(frozen=True, slots=True, kw_only=True)
class RedriveRoute:
    """Destination of one topic's dead letters.

    ``partitions`` is the count at planning, ``max_batch_bytes`` the limit when the workers began. ``origin_id`` is set
    only where pointers to records of the origin are followed.
    """

    origin: str
    target: str
    target_id: str
    partitions: int
    max_batch_bytes: int
    origin_id: str | None = None
    partitioner: str | None = None
    """The target's partitioner, unless it is Murmur2."""
    by_key: bool = False
    """Whether keys choose the partition even if the target has the one that the headers name."""
    restored_ms: int | None = None
    """The time of the origin's restore from an archive: earlier pointers name other records now."""


@dataclass(frozen=True, slots=True)
class RedriveRules:
    """Rules for sending dead letters back. ``format``: the format of their headers, as the API names it.

    Dead letters that were already replayed ``max_replays`` times stay where they are. With ``skip``, so do dead letters
    that can't be sent back; otherwise these end the replay.
    """

    format: str
    ways: tuple[RedriveRoute, ...]
    max_replays: int
    skip: bool
    sharing: SharingGroups | None = None

    @classmethod
    def read(cls, value: Mapping[str, Any] | None) -> RedriveRules | None:
        """Parse a redrive's rules from the plan's JSON; None if the replay isn't a redrive."""
        if value is None:
            return None
        ways = tuple(RedriveRoute(**way) for way in value["ways"])
        sharing = SharingGroups(*value["sharing"]) if value.get("sharing") else None
        return cls(**{**value, "format": DeadLetterFormat(value["format"]).value, "ways": ways, "sharing": sharing})
