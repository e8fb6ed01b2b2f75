"""The schemas with which a Copy or a Redrive reads, validates and converts records."""

from collections.abc import Iterator
from typing import Final

from sluice.api.choices import OnInvalid, VersionConversion
from sluice.api.replay_plan import ReplayPlan, SchemaMapping, TopicPlan
from sluice.api.replay_target import Target, TargetSchema
from sluice.api.replay_validation import Samples, Validation
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.text import format_count

_ON_INVALID: Final = {
    OnInvalid.FAIL: "the replay fails at the first one",
    OnInvalid.SKIP: "left out",
    OnInvalid.DEAD_LETTER: "written to the dead-letter topic",
}
_TREATMENTS: Final = {
    TargetSchema.KEEP: "keys and values are copied unchanged",
    TargetSchema.TRANSLATE: "schema ids are replaced with those of the target",
    TargetSchema.MIGRATE: "values are converted to the target's current schema",
}
_CONVERSIONS: Final = {
    VersionConversion.ID: "with the same payload",
    VersionConversion.RULES: "converted by the format's rules",
    VersionConversion.EXPRESSION: "converted by its expression",
    VersionConversion.INVALID: "invalid because the target doesn't have this schema",
}


def describe_validation(validation: Validation) -> Iterator[PlanFact]:
    """The treatment of values that don't match the target's schema."""
    treatment = _ON_INVALID[validation.on_invalid]
    if validation.dead_letter_topic is not None:
        treatment += f" {validation.dead_letter_topic}"
    yield PlanFact("Invalid records", treatment)
    if validation.samples is Samples.FULL:
        yield PlanFact("Samples", "the status shows the keys and values of some records")


def describe_conversion(target: Target) -> Iterator[PlanFact]:
    """The conversion that was requested, with each migration's expression."""
    if target.schema_ is not None:
        yield PlanFact("Schemas", _TREATMENTS[target.schema_])
    for migration in target.migrations or ():
        source = f"version {migration.from_version}" if migration.from_id is None else f"id {migration.from_id}"
        yield PlanFact(f"Migration of {source}", migration.cel)


def describe_planned_schemas(source: str, target: str, plan: ReplayPlan | TopicPlan) -> Iterator[PlanFact]:
    """The schemas that a plan has frozen for one source and its target, and the conversion of each version."""
    if plan.source_schema_hash:
        yield PlanFact("Read with", f"schema {plan.source_schema_hash} of {source}")
    if plan.target_schema_hash:
        label = "Written with" if plan.schema_map else "Read with"
        yield PlanFact(label, f"schema {plan.target_schema_hash} of {target}")
    if plan.schema_hash:
        yield PlanFact("Validated with", f"schema {plan.schema_hash} of {target}")
    for mapping in plan.schema_map or ():
        yield from _describe_mapping(mapping)


def _describe_mapping(mapping: SchemaMapping) -> Iterator[PlanFact]:
    label = f"Key version {mapping.version}" if mapping.key else f"Version {mapping.version}"
    before = _name_schema(mapping.from_id, mapping.from_guid)
    after = _name_schema(mapping.to_id, mapping.to_guid)
    yield PlanFact(label, f"{before} → {after}, {_CONVERSIONS[mapping.by]}")
    if mapping.dropped_fields:
        yield PlanFact(label, f"dropped: {', '.join(mapping.dropped_fields)}")
    if mapping.defaulted_fields:
        yield PlanFact(label, f"set to their default: {', '.join(mapping.defaulted_fields)}")
    for note in mapping.notes or ():
        yield PlanFact(label, note)
    if mapping.unlisted:
        yield PlanFact(label, f"{format_count(mapping.unlisted, 'more change')}, omitted to keep the plan small")


def _name_schema(schema_id: int | None, guid: str | None) -> str:
    names = []
    if schema_id is not None:
        names.append(f"id {schema_id}")
    if guid:
        names.append(f"GUID {guid}")
    return " and ".join(names) or "no id"
