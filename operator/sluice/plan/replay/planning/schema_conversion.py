"""A replay's ``target.schema``: the map of schema ids, its refusals and its warnings."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from functools import lru_cache
from typing import Final

from sluice.api.choices import Framing, OnInvalid, SchemaFormat, VersionConversion
from sluice.api.replay_plan import SchemaMapping
from sluice.api.replay_spec import ReplayJobSpec
from sluice.api.replay_target import Migration, TargetPartitioning, TargetSchema
from sluice.cel.expressions import compile_cel_value
from sluice.plan.replay.planning.migration_changes import (
    LISTS,
    MOST_LISTED_BYTES,
    describe_difference,
    find_changes,
    limit_lists,
    sort_differences,
)
from sluice.plan.replay.planning.plan_input import PlanInput
from sluice.plan.schema.compatibility import find_compile_error, hash_text
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, sort_by_weight, warning_sentence
from sluice.schema.format_interface import ChangeVerdict, MigrationChanges, SchemaDifference
from sluice.schema.framing import KEY_HEADER, VALUE_HEADER
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema, Schemas, VersionMapping, compile_schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion

SCHEMA_RISKS: Final = frozenset(
    {WarningCode.FIELDS_DROPPED, WarningCode.VALUES_UNCONVERTED, WarningCode.SCHEMA_IDS_UNCHANGED}
)
_MOST_WARNINGS: Final = 5
_LENIENT: Final = "set spec.validation.onInvalid to Skip or DeadLetter"
_BY_EXPRESSION: Final = "To convert it with an expression, add an entry to spec.target.migrations"
FoundIds = Mapping[tuple[bool, SchemaText], int | None]
"""The ids under which the target's registry has schemas of the source, by whether they are of keys and by text."""


def map_versions(
    spec: ReplayJobSpec, source: Schema, target: Schema, found: FoundIds, *, shared_registry: bool
) -> tuple[VersionMapping, ...]:
    """The conversion of each version of the source's values and, if their ids change, of its keys.

    ``found`` has the ids of the source's schemas in the target's registry. With a ``shared_registry``, the ids in keys
    remain valid, so keys need no mappings.
    """
    versions = VersionFinder(source).versions
    in_target = VersionFinder(target)
    if spec.target.schema_ is TargetSchema.TRANSLATE:
        values = _translate(versions, in_target.versions, found, key=False)
    else:
        values = _map_migrations(spec, versions, in_target)
    if shared_registry:
        return tuple(values)
    keys = _translate(source.key_versions, target.key_versions, found, key=True)
    if all((key.from_id, key.from_guid) == (key.to_id, key.to_guid) for key in keys):
        return tuple(values)
    return (*values, *keys)


def _map_migrations(
    spec: ReplayJobSpec, versions: Sequence[SchemaVersion], target: VersionFinder
) -> list[VersionMapping]:
    """Map each version to the target's current one, by its migration's expression or else by the format's rules."""
    expressions = {}
    for migration in spec.target.migrations or ():
        for version in find_migrated_versions(migration, versions):
            expressions[version.id, version.guid] = migration.cel
    mappings = []
    for place, version in enumerate(versions):
        cel = expressions.get((version.id, version.guid))
        conversion = VersionConversion.EXPRESSION if cel else VersionConversion.RULES
        mappings.append(_build_mapping(place, version, target.current, conversion, cel=cel))
    return mappings


def _translate(
    versions: Sequence[SchemaVersion], others: Sequence[SchemaVersion], found: FoundIds, *, key: bool
) -> list[VersionMapping]:
    """Map each of the source's ``versions`` to the target's version with the same schema, or mark it as invalid.

    ``others`` are the target's versions. An id that was ``found`` in the target's registry takes precedence over a
    comparison of the schemas' texts. ``key`` is True for the schemas of keys, and False for those of values.
    """
    by_text, by_id = (
        {hash_text(version.text): version for version in others},
        {version.id: version for version in others},
    )
    # If several versions have the same text, the version that also has the same id is preferred.
    by_id_and_text = {(version.id, hash_text(version.text)): version for version in others}
    mappings = []
    for place, version in enumerate(versions):
        text_hash = hash_text(version.text)
        counterpart = by_id_and_text.get((version.id, text_hash)) or by_text.get(text_hash)
        if (key, version.text) in found:
            counterpart = by_id.get(found[key, version.text])
        mappings.append(
            _build_mapping(
                place, version, counterpart, VersionConversion.ID if counterpart else VersionConversion.INVALID, key=key
            )
        )
    return mappings


def _build_mapping(
    place: int,
    old: SchemaVersion,
    new: SchemaVersion | None,
    by: VersionConversion,
    cel: str | None = None,
    key: bool = False,
) -> VersionMapping:
    to_id, to_guid = (new.id, new.guid) if new else (None, None)
    return VersionMapping(
        version=old.number or place + 1,
        by=by.value,
        from_id=old.id,
        from_guid=old.guid,
        to_id=to_id,
        to_guid=to_guid,
        key=key,
        cel=cel,
    )


def find_migrated_versions(migration: Migration, versions: Sequence[SchemaVersion]) -> list[SchemaVersion]:
    """The versions that a migration names."""
    if migration.from_id is not None:
        return [version for version in versions if version.id == migration.from_id]
    return [version for place, version in enumerate(versions, 1) if (version.number or place) == migration.from_version]


def list_schema_map(schemas: Schemas, topic_count: int = 1) -> list[SchemaMapping] | None:
    """The mappings as a plan of so many topics shows them, with their effects. Their expressions are in the spec."""
    lists = limit_lists(list_changes(schemas), MOST_LISTED_BYTES // topic_count)
    rows = ({name: value for name, value in asdict(mapping).items() if name != "cel"} for mapping in schemas.mappings)
    return [SchemaMapping.model_validate(row | own) for row, own in zip(rows, lists, strict=True)] or None


def list_changes(schemas: Schemas) -> list[MigrationChanges]:
    """The effects of each mapping on values."""
    source, target = schemas.read_by, schemas.read_there
    texts = {(version.id, version.guid): version.text for version in VersionFinder(source).versions} if source else {}
    return [
        find_changes(target.text, texts[mapping.from_id, mapping.from_guid], mapping.cel)
        if target and mapping.by in (VersionConversion.RULES, VersionConversion.EXPRESSION)
        else MigrationChanges()
        for mapping in schemas.mappings
    ]


def restore_mappings(shown: Sequence[SchemaMapping], present: Sequence[VersionMapping]) -> tuple[VersionMapping, ...]:
    """The mappings that a plan shows, with their expressions from the ``present`` ones of the same spec."""
    cels = {(mapping.key, mapping.from_id, mapping.from_guid): mapping.cel for mapping in present}
    return tuple(
        VersionMapping(
            **mapping.model_dump(mode="json", by_alias=False, exclude=set(LISTS)),
            cel=cels.get((mapping.key, mapping.from_id, mapping.from_guid)),
        )
        for mapping in shown
    )


def describe_version(mapping: VersionMapping | SchemaMapping) -> str:
    """A mapping's version of the source, such as "version 2 (id 7)"."""
    name = f" (GUID {mapping.from_guid})" if mapping.from_guid else ""
    name = name if mapping.from_id is None else f" (id {mapping.from_id})"
    return f"{'key ' if mapping.key else ''}version {mapping.version}{name}"


def explain_refused_conversion(spec: ReplayJobSpec, observed: PlanInput) -> str | None:
    """The reason that a replay can't translate or migrate the records of one topic, or None."""
    if not spec.converts:
        return None
    source, target = observed.schemas.read_by, observed.schemas.read_there
    if source is None or target is None:
        return (
            f"spec.target.schema needs the schema of {_name_topic(spec, target=source is not None)}, but"
            " its cluster has no Topic object for it with a schema: set spec.schema of that Topic, and create another"
            " ReplayJob"
        )
    if refusal := (
        _explain_missing_ids(spec, source, target)
        or _explain_lost_header(spec, target)
        or _explain_bad_migrations(spec, source)
        or _explain_refused_keys(spec, observed, source, target)
    ):
        return refusal
    # A version that can't be converted is acceptable if the spec leaves invalid records out.
    if spec.validation is not None and spec.validation.on_invalid is not OnInvalid.FAIL:
        return None
    for verdict, text in _list_losses(spec, observed.schemas):
        if verdict is ChangeVerdict.BREAKING:
            return f"{text}. If the range contains no such records, or if you want to leave them out, {_LENIENT}"
    return None


def _name_topic(spec: ReplayJobSpec, *, target: bool) -> str:
    """The source or the target in words. Between clusters both often have the same name."""
    if spec.source.topic == spec.target.topic:
        return f"the {'target' if target else 'source'} cluster's topic {spec.source.topic}"
    return f"topic {spec.target.topic if target else spec.source.topic}"


def _explain_missing_ids(spec: ReplayJobSpec, source: Schema, target: Schema) -> str | None:
    """The refusal for a topic whose schema ids are needed but aren't known, or None.

    A translation needs the ids of both topics. A migration needs the target's ids if it writes them into the records,
    and the source's ids if it needs them to decode Avro.
    """
    for topic, schema, needs_ids in (
        (
            _name_topic(spec, target=False),
            source,
            source.framing == Framing.CONFLUENT and source.format == SchemaFormat.AVRO,
        ),
        (_name_topic(spec, target=True), target, target.framing == Framing.CONFLUENT),
    ):
        has_id = schema.current.id is not None or schema.current.guid is not None
        if not has_id and (needs_ids or spec.target.schema_ is TargetSchema.TRANSLATE):
            return (
                f"spec.target.schema: {spec.target.schema_} needs the schema ids of {topic}: set schemaId and"
                " versions, or registry, in spec.schema of its Topic, with framing: Confluent"
            )
    return None


def _explain_lost_header(spec: ReplayJobSpec, target: Schema) -> str | None:
    removed = {*spec.headers.drop, *spec.headers.rename} if spec.headers else set()
    for name, framing in ((VALUE_HEADER, target.framing), (KEY_HEADER, target.key_framing)):
        if name in removed and framing == Framing.CONFLUENT:
            return (
                f"spec.headers removes {name}, but the replay writes the target's schema id to that header: don't "
                "drop or rename it"
            )
    return None


def _explain_bad_migrations(spec: ReplayJobSpec, source: Schema) -> str | None:
    """The refusal for a migration that matches no version, repeats a version, or is invalid CEL; or None."""
    versions, already_matched = VersionFinder(source).versions, set[tuple[int | None, str | None]]()
    for number, migration in enumerate(spec.target.migrations or ()):
        field = f"spec.target.migrations[{number}]"
        matched = {(version.id, version.guid) for version in find_migrated_versions(migration, versions)}
        if not matched:
            why = "see status.schema of its Topic"
            if not VersionFinder(source).listed:
                why = f"without a list of ids, all values are treated as version {source.current.number or 1}"
            return f"{field} doesn't match any version of the schema of topic {spec.source.topic}: {why}"
        if matched & already_matched:
            return f"{field} refers to the same version as an earlier entry: remove one of them"
        already_matched |= matched
    return explain_invalid_migration(spec)


def explain_invalid_migration(spec: ReplayJobSpec) -> str | None:
    """The reason that an expression in ``target.migrations`` is invalid, or None."""
    for number, migration in enumerate((spec.target_ and spec.target_.migrations) or ()):
        try:
            compile_cel_value(migration.cel)
        except ValueError as error:
            return f"spec.target.migrations[{number}].cel isn't a valid CEL expression: {error}; correct it"
    return None


def _explain_refused_keys(spec: ReplayJobSpec, observed: PlanInput, source: Schema, target: Schema) -> str | None:
    """The reason that the schema ids in keys can't be translated for the target's registry, or None."""
    if observed.shared_registry or Framing.CONFLUENT not in (source.key_framing, target.key_framing):
        return None
    if not source.key_versions or not target.key_versions:
        topic = spec.target.topic if source.key_versions else spec.source.topic
        named = _name_topic(spec, target=bool(source.key_versions))
        return (
            f"the schema ids in keys can't be translated, because the key schemas of {named} aren't known: set "
            "spec.schema.keyFraming: Confluent and spec.schema.registry in its Topic, and register the keys' schemas "
            f"in subject {topic}-key"
        )
    key_ids_change = any(mapping.key for mapping in observed.schemas.mappings)
    if key_ids_change and spec.target.partitioning is not TargetPartitioning.BY_KEY:
        return (
            "keys have different schema ids in the target's registry, so producers there assign them to different "
            "partitions: set spec.target.partitioning to ByKey"
        )
    return None


def _list_losses(spec: ReplayJobSpec, schemas: Schemas) -> Iterator[tuple[ChangeVerdict, ReplayWarning]]:
    """The gravest difference of each version whose records may not arrive in the target as they are."""
    for mapping, changes in zip(schemas.mappings, list_changes(schemas), strict=True):
        target = _name_topic(spec, target=True)  # only here, because a Redrive has no spec.target
        version = f"{describe_version(mapping)} of topic {spec.source.topic}"
        if mapping.by == VersionConversion.INVALID:
            yield ChangeVerdict.BREAKING, warn_of_missing_version(version, target)
        elif changes.differences:
            differences = sort_differences(changes.differences)
            verdict = differences[0].verdict
            warn = warn_of_different_version if verdict is ChangeVerdict.NOTE else warn_of_inconvertible_version
            yield verdict, warn(version, target, differences, has_expression=bool(mapping.cel))
        if changes.dropped and changes.defaulted and mapping.cel is None and not changes.rejects_all:
            dropped = list(dict.fromkeys(changes.dropped))
            defaulted = list(dict.fromkeys(changes.defaulted))
            yield ChangeVerdict.NOTE, warn_of_dropped_fields(version, dropped, defaulted)


@warning_sentence(WarningCode.VERSION_NOT_CONVERTIBLE)
def warn_of_missing_version(version: str, target: str) -> str:
    """The target has no id for a schema of the source."""
    return (
        f"{target} doesn't have the schema of {version}: register it there or add it to spec.schema.versions, because "
        "a replay never registers schemas"
    )


@warning_sentence(WarningCode.VERSION_NOT_CONVERTIBLE)
def warn_of_inconvertible_version(
    version: str, target: str, differences: Sequence[SchemaDifference], *, has_expression: bool
) -> str:
    """Records of a version may be invalid in the target."""
    why = _describe_differences(differences, has_expression=has_expression)
    return f"{version} may not be convertible to the schema of {target}: {why}"


@warning_sentence(WarningCode.VERSION_DIFFERS)
def warn_of_different_version(
    version: str, target: str, differences: Sequence[SchemaDifference], *, has_expression: bool
) -> str:
    """Records of a version change when they are converted."""
    why = _describe_differences(differences, has_expression=has_expression)
    return f"{version} differs from the schema of {target}: {why}"


def _describe_differences(differences: Sequence[SchemaDifference], *, has_expression: bool) -> str:
    gravest, *others = differences
    text = describe_difference(gravest)
    if others:
        text += f" (and {format_count(len(others), 'more difference')})"
    return text if has_expression else f"{text}. {_BY_EXPRESSION}"


@warning_sentence(WarningCode.FIELDS_DROPPED)
def warn_of_dropped_fields(version: str, dropped: Sequence[str], defaulted: Sequence[str]) -> str:
    """Some fields disappear while others appear, as after a renaming."""
    return (
        f"{version} loses {join_some(dropped)}, and gets a default for {join_some(defaulted)}, so the values of a "
        "renamed field wouldn't reach the target: add an entry to spec.target.migrations that lists the fields to keep"
    )


@lru_cache(1024)
def _compare(reader: SchemaText, writer: SchemaText) -> SchemaDifference | None:
    """The gravest difference for a reader of ``writer``'s values, or None."""
    if reader.format != writer.format:
        return SchemaDifference(
            verdict=ChangeVerdict.BREAKING, field="", reason=f"it is {writer.format}, not {reader.format}"
        )
    try:
        differences = compile_schema(reader).compare(compile_schema(writer))
    except ValueError as error:
        return SchemaDifference(verdict=ChangeVerdict.BREAKING, field="", reason=f"it is invalid: {error}")
    return min(differences, key=lambda difference: list(ChangeVerdict).index(difference.verdict), default=None)


def warn_of_unconverted_values(spec: ReplayJobSpec, source: Schema, target: Schema) -> list[ReplayWarning]:
    """A warning if values are copied unchanged to a topic whose schema misreads them. This compiles both schemas."""
    if source.text == target.text or find_compile_error(source.text) or find_compile_error(target.text):
        return []  # the Topic of an invalid schema reports that
    found = _find_misreading(source, target, is_validated=spec.validation is not None)
    if found is None or found.verdict is not ChangeVerdict.BREAKING:
        return []
    return [warn_of_misread_values(_name_topic(spec, target=False), _name_topic(spec, target=True), found)]


def warn_of_other_framing(spec: ReplayJobSpec, source: Framing, target: Framing) -> ReplayWarning:
    """The warning if only one of the two topics has schema ids, whatever their definitions are."""
    reason = f"it has framing: {target} instead of {source}"
    found = SchemaDifference(verdict=ChangeVerdict.BREAKING, field="", reason=reason)
    return warn_of_misread_values(_name_topic(spec, target=False), _name_topic(spec, target=True), found)


def _find_misreading(source: Schema, target: Schema, *, is_validated: bool) -> SchemaDifference | None:
    """The gravest difference for the target's consumers, unless the replay's validation would notice it."""
    if source.format != target.format:
        return None if is_validated else _compare(target.text, source.text)
    if target.format == SchemaFormat.JSON_SCHEMA:
        return None  # each value contains its names, so another schema may reject it, but can't misread it
    is_framed = source.framing == target.framing == Framing.CONFLUENT
    if target.format == SchemaFormat.AVRO and not is_framed:
        # Without an id, consumers can't resolve the two schemas, and decode the bytes as their own.
        from sluice.schema.avro_binary_compatibility import has_same_layout

        if has_same_layout(target.text, source.text, allows_renamed_types=True):
            return None
        reason = "its fields, symbols or branches differ in their order, number or type"
        return SchemaDifference(verdict=ChangeVerdict.BREAKING, field="", reason=reason)
    # Validation checks ids. Without them it doesn't help, because Protobuf parses nearly any other message.
    return None if is_validated and is_framed else _compare(target.text, source.text)


def warn_of_conversion(spec: ReplayJobSpec, observed: PlanInput) -> Iterator[ReplayWarning]:
    """Warnings about ids that stay in keys although the registry may be another, and about versions that don't fit."""
    schemas = observed.schemas
    has_other_ids = not observed.shared_registry and spec.converts
    if has_other_ids and schemas.read_by is not None and schemas.read_by.key_framing != Framing.CONFLUENT:
        yield warn_of_unchanged_key_ids()
    gravest_first = sorted(_list_losses(spec, schemas), key=lambda loss: list(ChangeVerdict).index(loss[0]))
    losses = [warning for _, warning in gravest_first]
    if spec.select is not None and spec.select.value is not None and schemas.read_by is not None:
        losses += _warn_of_unreadable_versions(spec.source.topic, schemas.read_by)
    # The first risk always remains in the list, so that it refuses the replay.
    risks = [warning for warning in losses if warning.code in SCHEMA_RISKS]
    yield from list(dict.fromkeys([*risks[:1], *sort_by_weight(losses)]))[:_MOST_WARNINGS]
    if len(losses) > _MOST_WARNINGS:
        yield warn_of_more_versions(len(losses) - _MOST_WARNINGS, spec.source.topic)


def _warn_of_unreadable_versions(topic: str, schema: Schema) -> Iterator[ReplayWarning]:
    """A warning for each version whose records the current definition can't read."""
    for version in schema.versions:
        difference = _compare(schema.text, version.text)
        if difference and difference.verdict is ChangeVerdict.BREAKING:
            yield warn_of_unreadable_version(version.number, topic, difference)


@warning_sentence(WarningCode.VALUES_UNCONVERTED)
def warn_of_misread_values(source: str, target: str, difference: SchemaDifference) -> str:
    """The target's schema doesn't fit values that are copied unchanged."""
    return (
        f"values of {source} are copied unchanged, but don't fit the schema of "
        f"{target} ({describe_difference(difference)}), so its consumers may misread them: to "
        "convert them, set spec.target.schema to Migrate"
    )


@warning_sentence(WarningCode.SCHEMA_IDS_UNCHANGED)
def warn_of_foreign_ids(topics: Sequence[str]) -> str:
    """Schema ids are copied to a cluster that has another registry."""
    return (
        f"the records of {name_items('topic', topics)} have schema ids, but the target cluster uses another schema "
        "registry, in which these ids can refer to other schemas: set spec.target.schema to Translate, or to Keep if "
        "both registries have the same schemas under the same ids"
    )


@warning_sentence(WarningCode.SCHEMA_IDS_UNCHECKED)
def warn_of_unchecked_ids() -> str:
    """Sluice doesn't know whether the records have schema ids, or whether the target has another registry."""
    return (
        "if the records have schema ids, these are copied unchanged, so the target's consumers need a schema registry "
        "with the same schemas under the same ids. Otherwise set spec.target.schema to Translate or Migrate; set it to "
        "Keep to silence this warning"
    )


@warning_sentence(WarningCode.SCHEMA_IDS_UNCHECKED)
def warn_of_unchanged_key_ids() -> str:
    """Only the schema ids of values are translated."""
    return "keys are copied unchanged: if they have schema ids, set spec.schema.keyFraming in both Topics"


@warning_sentence(WarningCode.VERSION_UNREADABLE)
def warn_of_unreadable_version(version: int | None, topic: str, difference: SchemaDifference) -> str:
    """The filter may not be able to read the records of a version."""
    return (
        f"version {version} of topic {topic} may not be readable with the current schema "
        f"({describe_difference(difference)}): spec.select.value.onError determines what happens to such records"
    )


@warning_sentence(WarningCode.MORE_VERSIONS)
def warn_of_more_versions(count: int, topic: str) -> str:
    """The versions that get no warning of their own."""
    return f"similar warnings apply to {format_count(count, 'more version')} of topic {topic}"
