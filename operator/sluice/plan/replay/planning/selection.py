"""Plans how a replay selects and changes records: these settings' part of the plan's hash, refusals and warnings."""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from sluice.api.body import Body
from sluice.api.choices import Framing, SchemaFormat
from sluice.api.replay_marks import COUNT_HEADER, JOB_HEADER, SOURCE_HEADER
from sluice.api.replay_selection import SkipPresentBy
from sluice.api.replay_spec import Ordering, ReplayJobSpec
from sluice.api.replay_validation import Samples
from sluice.cel.expressions import compile_cel
from sluice.cel.regex import compile_regex
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.text import join_some, name_items
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence
from sluice.schema.record_schema_version_lookup import LIST_VERSIONS, VersionFinder
from sluice.schema.schema import Schema, Schemas, check_schema, compile_schema

_FIELDS: Final = {"select", "exclude_replayed", "headers", "provenance", "skip_present", "validation"}
_ORDERLESS: Final = frozenset({"exact", "prefix", "drop", "headers"})
"""Lists whose order has no meaning."""
_MOST_SCHEMAS: Final = 700_000
"""Limit on the escaped characters of a replay's schemas: a ConfigMap and a ledger record take a megabyte each."""
_MAPPING_BYTES: Final = 400
"""Most bytes of a version in the map of ids, which the ledger has twice."""
_LENGTHS: Final = 9
"""Bytes of the lengths of three short headers and their values, and of the number of headers."""
_OFFSET_DIGITS: Final = 12
_WORD_CLASS: Final = re.compile(r"\bmatches\b.*\\[wWbB]", re.DOTALL)


def hashed_selection(spec: ReplayJobSpec) -> dict[str, Any]:
    """The settings that decide which records are written and how, without defaults; empty if all are defaults.

    Specs that mean the same give the same result.
    """
    fields = spec.model_dump(mode="json", by_alias=True, exclude_defaults=True, include=_FIELDS)
    # AcceptReordering isn't hashed, because it is only a confirmation, and the same records are copied.
    if spec.ordering is Ordering.SKIP_SUPERSEDED:
        fields["ordering"] = spec.ordering.value
    if spec.validation is not None:
        fields["validation"].pop("samples", None)  # changes what is shown, not what is copied
    normalized: dict[str, Any] = _sorted(fields)
    return normalized


def _sorted(value: Any, name: str = "") -> Any:
    if isinstance(value, dict):
        return {key: _sorted(inner, key) for key, inner in value.items()}
    if isinstance(value, list) and name in _ORDERLESS:
        by_json = {json.dumps(_sorted(inner), sort_keys=True): _sorted(inner) for inner in value}
        return [by_json[key] for key in sorted(by_json)]
    return value


def reads_target(spec: ReplayJobSpec) -> bool:
    """Whether workers must read the target topic, to skip superseded or present records."""
    return spec.ordering is Ordering.SKIP_SUPERSEDED or spec.skip_present is not None


def reads_source_values(spec: ReplayJobSpec) -> bool:
    """Whether workers must decode source values for an expression or an id field, beyond validating them."""
    return reads_target_values(spec) or (spec.select is not None and spec.select.value is not None)


def reads_target_values(spec: ReplayJobSpec) -> bool:
    """Whether workers must decode the target's values, for ``spec.skipPresent.field``."""
    return spec.skip_present is not None and spec.skip_present.field is not None


def remembers_ids(spec: ReplayJobSpec) -> bool:
    """Whether workers remember each record of the target by an id, and not by its place in the source."""
    return spec.skip_present is not None and spec.skip_present.by is not SkipPresentBy.PROVENANCE


def count_remembered_keys(spec: ReplayJobSpec, offsets: int, there: int) -> int:
    """The most keys and ids that a worker tracks for a partition with these numbers of source and target offsets."""
    latest = spec.select is not None and spec.select.latest_per_key
    scans = (spec.ordering is Ordering.SKIP_SUPERSEDED) + remembers_ids(spec)
    return offsets * latest + there * scans


def replay_mark(namespace: str, name: str, run_id: str | None) -> str:
    """The header value that marks a record as copied by this replay: namespace/name, and the ``runId``."""
    return f"{namespace}/{name}/{run_id}" if run_id else f"{namespace}/{name}"


def explain_bad_selection(spec: ReplayJobSpec, *, is_new: bool = False) -> str | None:
    """The reason that an expression of the selection is invalid, or None.

    A CEL expression that doesn't compile is always refused. An expression that compiles, but has a part that always
    fails, is refused only if the ReplayJob ``is_new``.
    """
    # The error may quote a key. An admitted ReplayJob's refusal goes to the audit log, which leaves quotations out.
    quote: Callable[[str], str] = str if is_new else quote_record_text
    for field, expression in _expressions(spec):
        try:
            compile_regex(expression)
        except ValueError as error:
            return f"{field} isn't a valid regular expression (RE2): {quote(str(error))}; correct it"
    if spec.select is not None and spec.select.value is not None:
        try:
            mistake = compile_cel(spec.select.value.cel).mistake
        except ValueError as error:
            mistake, is_new = str(error), True
        if mistake and is_new:
            return f"spec.select.value.cel isn't a valid CEL expression: {quote(mistake)}; correct it"
    return None


def explain_empty_lists(spec: Body) -> Iterator[str]:
    """The reasons to reject a new ReplayJob whose filters are empty lists, as a template with no items renders them.

    Stored objects may contain such lists, so the CRD allows them.
    """
    source, rewind = spec.get("source") or {}, spec.get("rewind") or {}
    lists = {
        "select.headers": [(spec.get("select") or {}).get("headers")],
        "source.range.partitions": [(source.get("range") or {}).get("partitions")],
        "source.topics[].partitions": [topic.get("partitions") for topic in source.get("topics") or ()],
        "rewind.topics": [rewind.get("topics")],
        "rewind.topics[].partitions": [topic.get("partitions") for topic in rewind.get("topics") or ()],
    }
    for field, values in lists.items():
        if [] in values:
            yield f"spec.{field} is an empty list, which would leave nothing out: add entries, or remove the field"


def warn_of_no_schema(spec: ReplayJobSpec, target: str, schemas: Schemas) -> list[ReplayWarning]:
    """The warning for a dry run that shows the values of a topic without a schema; empty for any other replay."""
    shows = spec.dry_run and spec.validation is not None and spec.validation.samples is Samples.FULL
    if not shows or schemas.validation_hash is not None:
        return []
    return [warn_of_unvalidated_values(target)]


@warning_sentence(WarningCode.NOT_VALIDATED)
def warn_of_unvalidated_values(topic: str) -> str:
    """A dry run can't validate its samples."""
    return (
        f"values are shown but not validated, because topic {topic} has no schema. Without a schema, spec.validation "
        "works only in a dry run"
    )


def warn_of_versions(spec: ReplayJobSpec, target: str, schemas: Schemas) -> Iterator[ReplayWarning]:
    """Warnings about Avro values that are read without a check of the schema that they were written with."""
    for topic, schema in (*_list_decoded_topics(spec, schemas), (target, schemas.schema_for(target))):
        if schema is None or schema.format != SchemaFormat.AVRO or schema.schema_id is not None:
            continue
        if VersionFinder(schema).listed or (spec.converts and topic == target and schema is not schemas.read_by):
            continue
        yield warn_of_unchecked_version(topic, has_schema_ids=schema.framing == Framing.CONFLUENT)
    if reads_target_values(spec) and (there := schemas.read_there) is not None and VersionFinder(there).listed:
        yield warn_of_newer_schemas_in_target(target)


@warning_sentence(WarningCode.VERSION_UNCHECKED)
def warn_of_unchecked_version(topic: str, *, has_schema_ids: bool) -> str:
    """Avro values are read with one schema, whichever they were written with."""
    remedy = "set schemaId, versions or registry in spec.schema of its Topic object"
    if not has_schema_ids:
        remedy = (
            f"Sluice doesn't check schema ids in headers. If the records have schema ids, {LIST_VERSIONS}, and "
            "framing: Confluent"
        )
    return (
        f"Avro values that were written with another version of the schema of topic {topic} may be misread without"
        f" an error: {remedy}"
    )


@warning_sentence(WarningCode.PRESENT_MAY_BE_COPIED)
def warn_of_newer_schemas_in_target(topic: str) -> str:
    """The search in the target knows only the plan's schemas."""
    return (
        f"spec.skipPresent doesn't recognize records in topic {topic} that were written with a schema that is "
        "newer than this plan"
    )


def explain_missing_schema(spec: ReplayJobSpec, target: str, schemas: Schemas) -> str | None:
    """The reason that values for ``target`` can't be validated although the spec asks for it, or None."""
    if spec.validation is None or warn_of_no_schema(spec, target, schemas):
        return None
    schema = schemas.schema_for(target)
    if schema is None:
        return (
            f"spec.validation needs the schema of topic {target}, but its cluster has no Topic object for it "
            "with a schema: set spec.schema of that Topic and create another ReplayJob, or remove spec.validation"
        )
    try:
        check_schema(schema)
    except ValueError as error:
        return f"values can't be validated with the schema of topic {target}: {error}; correct spec.schema of its Topic"
    return None


def explain_undecodable(spec: ReplayJobSpec, schemas: Schemas) -> str | None:
    """The reason that values can't be decoded, if the replay needs that and Topics declare their schema; else None."""
    source, read_by = spec.source.topic, schemas.read_by
    value_filter = spec.select.value if spec.select else None
    if value_filter and value_filter.framing is Framing.CONFLUENT and read_by and read_by.framing != Framing.CONFLUENT:
        return (
            f"spec.select.value.framing is Confluent, but the schema of topic {source} specifies values without "
            "framing: correct spec.schema of its Topic, or create another ReplayJob without the framing"
        )
    for topic, schema in _list_decoded_topics(spec, schemas):
        try:
            compile_schema(schema.text)
        except ValueError as error:
            field = "select.value" if value_filter else "target.schema" if spec.converts else "skipPresent"
            return (
                f"spec.{field} needs the schema of topic {topic} to "
                f"read {schema.format} values, but the schema is invalid: {error}; correct spec.schema of its Topic"
            )
    return None


def _list_decoded_topics(spec: ReplayJobSpec, schemas: Schemas) -> Iterator[tuple[str, Schema]]:
    """The topics whose values are decoded, each with its schema."""
    if schemas.read_by is not None:
        yield spec.source.topic, schemas.read_by
    if schemas.read_there is not None:
        yield spec.target.topic, schemas.read_there


def _list_sent_schemas(planned: Sequence[tuple[ReplayJobSpec, Schemas]]) -> list[tuple[str, Schema]]:
    """Each schema that the workers get, with its topic: first those of the sources, and then those of the targets."""
    decoded: list[tuple[str, Schema]] = []
    validated: list[tuple[str, Schema]] = []
    by_target: list[tuple[str, Schema]] = []
    for part, schemas in planned:
        decoded += _list_decoded_topics(part, schemas)
        if schemas.validate_with:
            validated.append((part.target.topic, schemas.validate_with))
        by_target += schemas.by_target
    return decoded + validated + by_target


def explain_large_schemas(planned: Sequence[tuple[ReplayJobSpec, Schemas]]) -> str | None:
    """The reason that the topics' schemas together are too large for a replay, or None; one version always fits."""
    topic_schemas = _list_sent_schemas(planned)
    mappings = [mapping for _, schemas in planned for mapping in schemas.mappings]
    compressed_bytes = sum(len(schema.as_json().get("packed", "")) for _, schema in topic_schemas)
    mapping_bytes = sum(_MAPPING_BYTES + len(json.dumps(mapping.cel)) for mapping in mappings)
    definition_bytes = sum(len(json.dumps(schema.definition)) for _, schema in topic_schemas)
    size = compressed_bytes + mapping_bytes + definition_bytes
    if (len(topic_schemas) < 2 and not compressed_bytes) or size <= _MOST_SCHEMAS:
        return None
    topics = list(dict.fromkeys(topic for topic, _ in topic_schemas))
    if compressed_bytes or mapping_bytes:
        return (
            f"the schemas of {name_items('topic', topics)} take {size:,} bytes including their compressed versions, "
            f"but the limit for a replay is {_MOST_SCHEMAS:,} bytes: copy fewer topics at a time, or remove versions "
            "that no record uses"
        )
    return (
        f"the schemas of topics {join_some(topics)} are together too large for one replay: shorten their doc "
        "attributes, especially those with non-ASCII characters"
    )


def _expressions(spec: ReplayJobSpec) -> Iterator[tuple[str, str]]:
    if spec.select is None:
        return
    if spec.select.key is not None and spec.select.key.regex is not None:
        yield "spec.select.key.regex", spec.select.key.regex
    for header in spec.select.headers:
        if header.regex is not None:
            yield f"the regex of header {header.name} in spec.select.headers", header.regex


def selects_only_keyed(spec: ReplayJobSpec) -> bool:
    """Whether the selection leaves out all records without a key."""
    return spec.select is not None and (spec.select.key is not None or spec.select.latest_per_key)


def selection_warnings(spec: ReplayJobSpec) -> list[ReplayWarning]:
    """Warnings about side effects of a spec's filters and deduplication."""
    warnings = []
    if spec.select is not None and spec.select.key is not None:
        warnings.append(warn_of_key_filter())
    if spec.select is not None and spec.select.latest_per_key:
        warnings.append(warn_of_latest_per_key())
    if spec.ordering is Ordering.SKIP_SUPERSEDED:
        warnings.append(warn_of_skip_superseded())
    if spec.skip_present is not None and spec.skip_present.field is not None:
        warnings.append(warn_of_records_without_id(spec.skip_present.field))
    if spec.select is not None and spec.select.value is not None:
        if _WORD_CLASS.search(spec.select.value.cel):
            warnings.append(warn_of_ascii_words())
        with suppress(ValueError):  # `explain_bad_selection` reports it
            if mistake := compile_cel(spec.select.value.cel).mistake:
                warnings.append(warn_of_failing_expression(mistake))
    if reads_target(spec):
        warnings.append(warn_of_reading_target())
    return warnings


@warning_sentence(WarningCode.KEYLESS_SKIPPED)
def warn_of_key_filter() -> str:
    """A filter on keys matches no record without one."""
    return "records without a key are skipped, because spec.select.key is set"


@warning_sentence(WarningCode.KEYLESS_SKIPPED)
def warn_of_latest_per_key() -> str:
    """Only records with a key can be the latest of their key."""
    return "the range is read twice, and records without a key are skipped, because spec.select.latestPerKey is set"


@warning_sentence(WarningCode.SUPERSEDED_MAY_BE_COPIED)
def warn_of_skip_superseded() -> str:
    """The limits of skipping superseded records."""
    return (
        "with spec.ordering: SkipSuperseded, records without a key are always copied. If another producer writes "
        "a key to the target while a transaction of the replay is open (about a second), the replay can miss that "
        "record and write an older value after it"
    )


@warning_sentence(WarningCode.PRESENT_MAY_BE_COPIED)
def warn_of_records_without_id(field: str) -> str:
    """Records can be found in the target only by their id."""
    return f"records without {field} are always copied, because spec.skipPresent can't look them up in the target"


@warning_sentence(WarningCode.EXPRESSION_MISTAKE)
def warn_of_ascii_words() -> str:
    """A pattern matches fewer words than its author may think."""
    return (
        "in spec.select.value.cel, \\w and \\b match only ASCII characters. To match a letter of any script, use \\pL"
    )


@warning_sentence(WarningCode.EXPRESSION_MISTAKE)
def warn_of_failing_expression(mistake: str) -> str:
    """A part of the filter can never be evaluated."""
    return f"spec.select.value.cel fails whenever it evaluates {mistake}"


@warning_sentence(WarningCode.TARGET_READ_FIRST)
def warn_of_reading_target() -> str:
    """The replay makes no progress at first."""
    return "each worker reads its partitions of the target before it copies anything"


def count_provenance_bytes(spec: ReplayJobSpec) -> int:
    """The most bytes that the provenance headers add to a record, without the names of the ReplayJob."""
    names = sum(map(len, (JOB_HEADER, COUNT_HEADER, SOURCE_HEADER)))
    return names + _LENGTHS + max(map(len, spec.sources)) + _OFFSET_DIGITS
