"""The check of all expressions of a ReplayJob against the schemas of the topics that it reads."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from sluice.api.body import Body, spec_of
from sluice.api.choices import SchemaFormat
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import Migration
from sluice.cel.schema_check import (
    ExpressionVerdict,
    ValueSchemas,
    check_id_field,
    check_migration,
    check_selection,
    is_plain_json,
)
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.schema_conversion import find_migrated_versions
from sluice.plan.replay.planning.selection import reads_source_values
from sluice.plan.text import name_items
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion

_Sources = Sequence[tuple[str, Schema | None]]
"""Topics, each with the schema of its values; None for any JSON."""


class ExpressionFindings(NamedTuple):
    """The reasons to refuse a new ReplayJob for its expressions, and the warnings about them."""

    refusals: list[str]
    warnings: list[str]

    def for_existing_job(self) -> ExpressionFindings:
        """The same findings as warnings. An existing ReplayJob can't change its expressions, so it isn't refused."""
        return ExpressionFindings([], [*self.refusals, *self.warnings])


@warning_sentence(WarningCode.EXPRESSION_MISTAKE)
def warn_of_expression(finding: str) -> str:
    """One of the `ExpressionFindings`, as a warning of a plan."""
    return finding


def has_expressions(spec: ReplayJobSpec) -> bool:
    """Whether a replay has an expression about records, or the path of a field."""
    return reads_source_values(spec) or bool(spec.target_ and spec.target_.migrations)


def add_dead_letter_topic(spec: ReplayJobSpec, group: Body | None) -> ReplayJobSpec:
    """A Redrive of a ConsumerGroup's dead letters, with the topic that the group names now as its source."""
    topic = (spec_of(group or {}).get("deadLetters") or {}).get("topic")
    return spec.model_copy(update={"source_": spec.source.model_copy(update={"topic_": topic})})


def list_topics_with_values(spec: ReplayJobSpec) -> list[str]:
    """The topics whose schemas may describe the values that a replay's expressions see."""
    origins = [topic.origin for topic in spec.redrive.topics] if spec.mode is Mode.REDRIVE else []
    return list(dict.fromkeys([*spec.sources, *origins]))


def check_expressions(
    spec: ReplayJobSpec, schemas: Mapping[str, Schema], unlisted: Collection[str] = ()
) -> ExpressionFindings:
    """Check a replay's expressions; ``schemas`` has those of `list_topics_with_values` that have one.

    An expression may have a branch for each of several topics. So only what fits no topic is refused, and what doesn't
    fit one of them gets a warning. This compiles schemas, so call it in a thread.

    ``unlisted``: the topics of which only the current version is known, because the others are in a registry.
    """
    sources = _list_sources(spec, schemas, unlisted)
    together = dict(_check_each(spec, sources, unlisted))
    refusals = [f"{field}: {verdict.refusal}" for field, verdict in together.items() if verdict.refusal]
    topics_by_warning: dict[tuple[str, str], list[str]] = {}
    for topic, schema in sources:
        alone = dict(_check_each(spec, [(topic, schema)], unlisted)) if len(sources) > 1 else together
        for field, verdict in alone.items():
            text = verdict.refusal or verdict.warning
            if text and not together[field].refusal:
                topics_by_warning.setdefault((field, text), []).append(topic)
    warnings = []
    for (field, text), topics in topics_by_warning.items():
        subject = f"{field}, for {name_items('topic', topics)}" if len(sources) > 1 else field
        warnings.append(f"{subject}: {text}")
    return ExpressionFindings(refusals, warnings)


def _list_sources(spec: ReplayJobSpec, schemas: Mapping[str, Schema], unlisted: Collection[str]) -> _Sources:
    """The topics whose schemas may describe the values that the replay reads, each with its schema or None for JSON.

    These are the replay's own sources. A Redrive's dead letters came from other topics, their origins, so the schemas
    of the origins can apply too. Of the ``unlisted`` topics, only the current schema version is known.
    """
    own = [(topic, schemas.get(topic)) for topic in spec.sources] or [("", None)]  # deadLettersOf isn't looked up
    _, own_schema = own[0]
    if spec.mode is not Mode.REDRIVE:
        return own
    if own_schema is not None and own_schema.format != SchemaFormat.JSON_SCHEMA:
        return own
    origins = [(route.origin, schemas.get(route.origin)) for route in spec.redrive.topics]
    all_identify_schema = all(_identifies_written_schema(schema) or topic in unlisted for topic, schema in origins)
    if all_identify_schema or origin_topics(spec):
        is_source_without_schema = own_schema is None and bool(spec.sources)
        return origins if is_source_without_schema else [*own, *origins]
    # Dead letters are read as JSON then. Many are there because they break their origin's schema.
    if own_schema:
        return own
    json_origins = [
        (topic, schema) for topic, schema in origins if schema and schema.format == SchemaFormat.JSON_SCHEMA
    ]
    return [*own, *json_origins]


def _identifies_written_schema(schema: Schema | None) -> bool:
    """Whether Sluice can find out with which of a topic's schemas a record was written."""
    if not schema or is_plain_json(schema):
        return False
    return bool(schema.versions) or schema.format == SchemaFormat.PROTOBUF


def _check_each(
    spec: ReplayJobSpec, sources: _Sources, unlisted: Collection[str]
) -> Iterator[tuple[str, ExpressionVerdict]]:
    """Check each expression of the spec against the schemas of ``sources``, and yield its field and the verdict."""
    current = ValueSchemas.of_current([schema for _, schema in sources])
    if spec.select is not None and spec.select.value is not None:
        yield "spec.select.value.cel", check_selection(spec.select.value.cel, current)
    if spec.skip_present is not None and spec.skip_present.field is not None:
        for_ids = ValueSchemas.of_current([schema for _, schema in sources], is_for_ids=True)
        yield "spec.skipPresent.field", check_id_field(spec.skip_present.field, for_ids)
    if spec.target_ and spec.target_.migrations:
        yield from _check_migrations(spec.target_.migrations, sources, unlisted, is_unvalidated=current.is_unvalidated)


def _check_migrations(
    migrations: Sequence[Migration], sources: _Sources, unlisted: Collection[str], *, is_unvalidated: bool
) -> Iterator[tuple[str, ExpressionVerdict]]:
    """Check each migration's expression against the versions whose records it can get."""
    versions_by_source: list[Sequence[SchemaVersion]] = []
    plain_json_texts = []
    for topic, schema in sources:
        versions_by_source.append(VersionFinder(schema).versions if schema and topic not in unlisted else ())
        if schema and is_plain_json(schema):
            plain_json_texts += [version.text for version in schema.versions]
    all_texts = [version.text for versions in versions_by_source for version in versions]
    for number, migration in enumerate(migrations):
        migrated = [_find_migrated_text(migration, versions) for versions in versions_by_source]
        schemas = ValueSchemas([*migrated, *plain_json_texts], all_texts, is_unvalidated=is_unvalidated)
        yield f"spec.target.migrations[{number}].cel", check_migration(migration.cel, schemas)


def _find_migrated_text(migration: Migration, versions: Sequence[SchemaVersion]) -> SchemaText | None:
    """The definition of the version that a migration reads. If there is none, the plan refuses the migration."""
    return next((version.text for version in find_migrated_versions(migration, versions)), None)
