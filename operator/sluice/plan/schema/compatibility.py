"""The check of a change of a Topic's schema, for the webhook, the reconciler and the command line.

It compiles schemas, which may take seconds: the operator calls it in a thread.
"""

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final, cast

from sluice.api.base import ConditionType
from sluice.api.choices import Framing, SchemaFormat
from sluice.api.reasons import Reason
from sluice.api.schema import Against, Compatibility, SchemaSource, SchemaStatus, TopicSchema, VersionStatus
from sluice.api.topic import TopicStatus
from sluice.manifests.names import content_hash
from sluice.plan.problem import Problem
from sluice.plan.text import join_some
from sluice.schema.format_interface import ChangeVerdict, SchemaDifference
from sluice.schema.schema import compile_schema, find_schema_error
from sluice.schema.schema_comments import defines_only_options, hash_without_documentation, remove_json_comments
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion, list_declared_versions, make_text

if TYPE_CHECKING:
    from sluice.schema.protobuf import ProtobufSchema

_SHOWN: Final = 3
"""Differences that a message names."""
_LONGEST_EXAMPLE: Final = 200
_LONGEST_STORED: Final = 600_000
"""Characters of a schema that the status repeats. Kubernetes can't store a longer one twice in a Topic."""
_ACCEPTING: Final = (Reason.SCHEMA_ACCEPTED, Reason.SCHEMA_UNVERSIONED)


@dataclass
class SchemaVerdict:
    """The result of a check.

    ``unless_gone``: with ``against: Retained``, older versions that refuse the change while they have records.
    """

    refusals: list[Problem] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unless_gone: list[tuple[SchemaVersion, Problem]] = field(default_factory=list)
    guids: frozenset[str | None] = frozenset()
    """Those of all versions that were compared."""

    def list_refusals(self, retained: frozenset[int | str] | None) -> list[Problem]:
        """The refusals, given the ids and GUIDs that the topic's records have, if a full scan has found them.

        ``retained`` has schema ids as integers and GUIDs as strings, and is None before the scan. A version in
        ``unless_gone`` causes a refusal only if the topic may still contain records of it.
        """
        if self.refusals or retained is None:
            return self.refusals
        has_unknown_guid = any(isinstance(name, str) and name not in self.guids for name in retained)
        for version, problem in self.unless_gone:
            if not retained.isdisjoint((version.id, version.guid)):
                why = "still has records"
            elif has_unknown_guid and version.guid is None:
                why = "may have been used for records with an unknown GUID"
            else:
                continue
            return [replace(problem, message=f"{name_version(version)} {why}, and {problem.message}")]
        return []

    def describe_wait(self) -> str:
        """The message while it isn't known whether the versions of ``unless_gone`` have records."""
        names = join_some(list(dict.fromkeys(name_version(version) for version, _ in self.unless_gone)))
        return (
            f"the new schema is accepted only if the topic and its archives have no records of {names}. Sluice reads "
            "the topic and its archives to check this: see status.verification"
        )


def hash_text(text: SchemaText) -> str:
    """The hash by which a status and a confirmation name a version. Indentation and JSON's key order don't count."""

    def normalize(source: str) -> object:
        try:
            return json.loads(remove_json_comments(source) if text.format == SchemaFormat.AVRO else source)
        except ValueError, RecursionError:
            return source.split()

    return content_hash([text.format, normalize(text.definition), {name: normalize(s) for name, s in text.imports}])


def _hash_structure(text: SchemaText) -> str:
    """A hash that stays the same when only comments, documentation or Protovalidate's files change."""
    files = {"": text.definition} | {name: file for name, file in text.imports if not defines_only_options(name)}
    hashes = {name: hash_without_documentation(text.format, file) for name, file in files.items()}
    return content_hash([text.format, hashes])


def name_version(version: SchemaVersion | VersionStatus) -> str:
    """A version in a message, such as ``version 2 (id 7)``."""
    number = version.number if isinstance(version, SchemaVersion) else version.version
    name = f"id {version.id}" if version.id is not None else version.guid and f"GUID {version.guid}"
    if number is None:
        return f"the version with {name}" if name else "the previous definition"
    return f"version {number} ({name})" if name else f"version {number}"


def is_enforced(spec: TopicSchema) -> bool:
    """Whether changes of this schema can be refused. Others only get warnings."""
    return spec.versioned or spec.compatibility is not Compatibility.NONE


def check_schema_change(
    new: TopicSchema | None, old: TopicSchema | None = None, status: TopicStatus | None = None
) -> SchemaVerdict:
    """Check a Topic's schema, and its change from ``old``, without asking a registry.

    ``status``, if known, says what the reconciler has accepted. That may be older than ``old``, and counts instead.
    A first schema is no change: its versions exist already, as after a restore, so their differences are warnings.
    """
    if new is None or new == old:
        return SchemaVerdict()
    if (error := _find_invalid_text(new)) is not None:
        return SchemaVerdict([Problem(Reason.SCHEMA_INVALID, error)])
    accepted, previous = _find_accepted(new, old, status)
    verdict = SchemaVerdict() if new.definition is None else _check_definition(new, accepted, previous)
    is_first = accepted.hash is None
    if is_first or not is_enforced(new):
        verdict = _turn_into_warnings(verdict)
    if old is not None and old.versioned and not new.versioned:
        verdict.warnings.append(
            "without schema.versions and schema.registry, replays can't read the records of earlier versions"
        )
    if warning := warn_of_misreading(new):
        verdict.warnings.append(warning)
    return verdict


def _check_definition(new: TopicSchema, accepted: SchemaStatus, previous: SchemaVersion | None) -> SchemaVerdict:
    """Compare a changed ``schema.definition`` with the earlier versions, and refuse to lose an ``accepted`` one.

    ``previous`` is the version that was current before the change, or None if there is none or its text isn't known.
    """
    current = make_text(new)
    if previous is not None and previous.text.message != current.message:
        # Another message of the same definition is a change too.
        accepted = accepted.model_copy(update={"hash": None})
    verdict = SchemaVerdict()
    if accepted.hash != hash_text(current):
        earlier = list_declared_versions(new)[:-1]
        latest = list(earlier[-1:])
        if previous is not None:
            latest.append(previous)
        verdict = compare_versions(new, current, latest, earlier[:-1])
        if previous is not None and _may_misread(new, previous):
            _add_risk_of_misreading(verdict, new)
    loss = find_lost_versions(new, accepted)
    if loss is not None:
        verdict.refusals.insert(0, loss)
    return verdict


def _add_risk_of_misreading(verdict: SchemaVerdict, new: TopicSchema) -> None:
    """Add a warning about old records without a schema id, or a refusal that ``allowUnproven`` can lift."""
    risk = "records of the previous definition will be decoded with the new one, and may be misread"
    if not is_enforced(new):
        verdict.warnings.append(risk)
        return
    confirmation = hash_text(make_text(new))
    if not verdict.refusals and new.allow_unproven != confirmation:
        remedy = (
            f"If there are no such records, or you have checked the change, set schema.allowUnproven: {confirmation!r}"
        )
        if new.framing is Framing.CONFLUENT:
            remedy = f"Set schema.registry, or set schemaId and list the previous definition in versions. {remedy}"
        verdict.refusals.append(Problem(Reason.SCHEMA_UNPROVEN, f"without a known schema id, {risk}. {remedy}"))


def _turn_into_warnings(verdict: SchemaVerdict) -> SchemaVerdict:
    """A verdict that accepts the schema, and warns of the refusals and of the first entry of ``unless_gone``."""
    messages = [problem.message for problem in verdict.refusals]
    messages += [problem.message for _, problem in verdict.unless_gone[:1]]
    return SchemaVerdict(warnings=messages + verdict.warnings)


def _may_misread(spec: TopicSchema, previous: SchemaVersion) -> bool:
    """Whether Avro records of the previous definition have no schema id, and bytes that the new one misreads."""
    if previous.id is not None or spec.format is not SchemaFormat.AVRO or spec.versioned:
        return False
    from sluice.schema.avro_binary_compatibility import has_same_layout

    new, needs_forward = make_text(spec), spec.compatibility in (Compatibility.FORWARD, Compatibility.FULL)
    return not has_same_layout(new, previous.text) or (needs_forward and not has_same_layout(previous.text, new))


def _find_accepted(
    new: TopicSchema, old: TopicSchema | None, status: TopicStatus | None
) -> tuple[SchemaStatus, SchemaVersion | None]:
    """The versions that were accepted before the change, and the current one of that time if its text is known.

    The status is the first source. Without a stored schema status, the ``old`` spec counts as accepted unless a
    condition shows otherwise. The previous version is the candidate whose text has the accepted hash, or else the
    definition that the status stores.
    """
    stored = status.schema_ if status else None
    conditions = status.conditions if status else []
    accepted = stored or SchemaStatus()
    # The candidates are the old spec's definition, and the earlier versions that the new spec lists.
    candidates = list(list_declared_versions(new)[:-1])
    if old is not None and old.definition is not None:
        candidates.insert(0, list_declared_versions(old)[-1])
        reasons = (condition.reason for condition in conditions if condition.type == ConditionType.SCHEMA_READY)
        if stored is None and all(reason in _ACCEPTING for reason in reasons):
            accepted = describe_declared(old)

    stored_version = None
    if stored is not None and stored.accepted is not None:
        text = replace(make_text(new, stored.accepted), message=stored.accepted.message)
        stored_version = SchemaVersion(text, stored.id)
    for candidate in candidates:
        if hash_text(candidate.text) == accepted.hash:
            return accepted, candidate
    return accepted, stored_version


def describe_declared(spec: TopicSchema) -> SchemaStatus:
    """The status of an accepted schema that has its definition, and any versions, in the Topic itself."""
    versions = [
        VersionStatus(
            version=version.number,
            id=version.id,
            guid=version.guid,
            hash=hash_text(version.text),
            structure_hash=_hash_structure(version.text),
        )
        for version in list_declared_versions(spec)
    ]
    named = spec.versioned and spec.framing is Framing.CONFLUENT
    fits = len(spec.definition or "") + sum(map(len, (spec.imports or {}).values())) <= _LONGEST_STORED
    source = SchemaSource(**spec.model_dump(include=set(SchemaSource.model_fields))) if fits and not named else None
    return SchemaStatus(**dict(versions[-1]), versions=versions, accepted=source)


def _find_invalid_text(spec: TopicSchema) -> str | None:
    """The first mistake in a schema's definition or its declared earlier versions, or None."""
    if spec.definition is None:
        return None
    if (error := find_schema_error(spec)) is not None:
        return error
    if not spec.versioned:
        return None
    if (error := getattr(compile_schema(make_text(spec)), "default_error", None)) is not None:
        return f"spec.schema.definition has a default that doesn't fit its field: {error}"
    seen_ids: set[int | str] = set()
    for place, version in enumerate(list_declared_versions(spec)):
        if (invalid := find_compile_error(version.text)) is not None:
            return f"spec.schema.versions[{place}] isn't a valid schema: {invalid}"
        for schema_id in {version.id, version.guid} - {None}:
            if schema_id in seen_ids:
                return (
                    f"spec.schema has the id {schema_id} twice: list only the earlier versions in versions, and put "
                    "the id of definition in schemaId or schemaGuid"
                )
            seen_ids.add(schema_id)  # type: ignore[arg-type]
    return None


@lru_cache(1024)
def find_compile_error(text: SchemaText) -> str | None:
    """The reason that a version can't be compiled, or None."""
    try:
        compile_schema(text)
    except ValueError as error:
        return str(error)
    return None


def _find_lost_names(spec: TopicSchema, accepted: SchemaStatus) -> dict[int | str, tuple[VersionStatus, str | None]]:
    """By id or GUID, each accepted version that the spec drops or changes, with the hash of its new definition."""
    declared = {name: version.text for version in list_declared_versions(spec) for name in (version.id, version.guid)}
    lost: dict[int | str, tuple[VersionStatus, str | None]] = {}
    for version in accepted.versions:
        for name in (version.id, version.guid):
            if name is None:
                continue
            if name not in declared:
                lost[name] = version, None
            elif not _is_same_version(version, declared[name]):
                lost[name] = version, hash_text(declared[name])
    return lost


def find_lost_versions(spec: TopicSchema, accepted: SchemaStatus) -> Problem | None:
    """The refusal of a spec that drops an accepted id or GUID, or gives it to another definition."""
    if spec.registry is not None or (spec.schema_id is None and spec.schema_guid is None):
        return None
    lost = _find_lost_names(spec, accepted)
    confirmation = content_hash([[name, version.hash, new_hash] for name, (version, new_hash) in lost.items()])
    if not lost or spec.allow_unproven == confirmation:
        return None
    effects = []
    for version, new_hash in lost.values():
        if new_hash:
            effects.append(f"{name_version(version)} now has a different definition, so its records would be misread")
        else:
            effects.append(f"{name_version(version)} is no longer listed, so its records would be unreadable")
    return Problem(
        Reason.SCHEMA_INCOMPATIBLE,
        f"in spec.schema, {join_some(list(dict.fromkeys(effects)), _SHOWN)}. Keep each earlier definition with its id "
        "in schema.versions, even when you revert a change, and give a new definition a new id. If this corrects a "
        f"mistake, or `kubectl sluice topic verify` finds no such records, set schema.allowUnproven: {confirmation!r}",
    )


def _is_same_version(accepted: VersionStatus, text: SchemaText) -> bool:
    return accepted.hash in (None, hash_text(text)) or accepted.structure_hash == _hash_structure(text)


def compare_versions(
    spec: TopicSchema,
    new: SchemaText,
    latest: Sequence[SchemaVersion],
    older: Sequence[SchemaVersion],
    deleted: Sequence[SchemaVersion] = (),
) -> SchemaVerdict:
    """Compare a new version with ``latest``, and by ``spec.against`` with ``older``, in the directions of the spec.

    Protobuf's numbers are compared with those of all versions, also of the ``deleted`` ones, whose records may stay.

    With ``against: Retained``, a problem with an older version goes into ``unless_gone``, because it only matters while
    the topic contains records of that version. The verdict has at most one refusal.
    """
    verdict = SchemaVerdict(guids=frozenset(version.guid for version in (*latest, *older)) | {spec.schema_guid})
    if spec.compatibility is Compatibility.NONE:
        return verdict
    compared = list(latest)
    if spec.against in (Against.ALL, Against.RETAINED):
        compared += reversed(older)
    seen = {new}
    for version in compared:
        if version.text in seen and version in latest:
            continue
        seen.add(version.text)
        for problem in _compare_pair(spec, new, version, verdict.warnings):
            if version not in latest and spec.against is Against.RETAINED:
                verdict.unless_gone.append((version, problem))
            else:
                verdict.refusals.append(problem)
    verdict.refusals += _refuse_reused_numbers(spec, new, latest, [*older, *deleted])
    # One refusal is enough to act on, and no confirmation helps against a breaking change.
    verdict.refusals = sorted(verdict.refusals, key=lambda problem: problem.reason is Reason.SCHEMA_UNPROVEN)[:1]
    verdict.warnings = list(dict.fromkeys(verdict.warnings))[:_SHOWN]
    return verdict


def _compile_history(last: SchemaVersion, versions: Sequence[SchemaVersion]) -> list[tuple[str, ProtobufSchema]]:
    """The name and compiled schema of ``last`` and of the ``versions`` before it, the newest first.

    Versions that don't compile as Protobuf are left out.
    """
    by_number = {version.number: version for version in versions if version.number is not None}
    earlier = [by_number[number] for number in sorted(by_number, reverse=True) if number < (last.number or 0)]
    compiled = [(name_version(version), _compile_protobuf(version.text)) for version in (last, *earlier)]
    return [(name, schema) for name, schema in compiled if schema]


def _refuse_reused_numbers(
    spec: TopicSchema, new: SchemaText, latest: Sequence[SchemaVersion], older: Sequence[SchemaVersion]
) -> Iterator[Problem]:
    """Yield a problem if a Protobuf schema reuses a field or enum number that had another meaning before.

    Each of the ``latest`` versions is checked together with the versions before it, the newest first. The confirmation
    ``allowUnproven`` turns the check off.
    """
    if new.format != SchemaFormat.PROTOBUF or spec.allow_unproven == hash_text(new):
        return
    from sluice.schema.protobuf_numbers import find_reused_numbers

    for version in dict.fromkeys(latest):
        if version.text == new:
            continue
        earlier = _compile_history(version, (*older, *latest))
        compiled_new = _compile_protobuf(new)
        if not compiled_new:
            continue
        if reused := find_reused_numbers(compiled_new, earlier):
            more = f"; and {len(reused) - _SHOWN} more" if len(reused) > _SHOWN else ""
            yield Problem(
                Reason.SCHEMA_INCOMPATIBLE,
                f"in the new schema, {'; '.join(reused[:_SHOWN])}{more}. Old records would be misread if a number "
                "changed its meaning: keep each removed number reserved, and give new fields and enum values unused "
                "numbers. If no record uses such a number with its previous meaning, set schema.allowUnproven: "
                f"{hash_text(new)!r}",
            )


def _compile_protobuf(text: SchemaText) -> ProtobufSchema | None:
    """None for an invalid version or one of another format, which the comparison of two versions reports."""
    try:
        return cast("ProtobufSchema", compile_schema(text)) if text.format == SchemaFormat.PROTOBUF else None
    except ValueError:
        return None


def _compare_pair(spec: TopicSchema, new: SchemaText, old: SchemaVersion, notes: list[str]) -> Iterator[Problem]:
    """The problems of a new schema with one old version. Harmless differences are appended to ``notes``."""
    mode = spec.compatibility or Compatibility.BACKWARD
    name = name_version(old)
    directions = {Compatibility.BACKWARD: (new, old.text), Compatibility.FORWARD: (old.text, new)}
    for direction, (reader, writer) in directions.items():
        if mode not in (direction, Compatibility.FULL):
            continue
        found = defaultdict(list)
        for difference in _list_differences(reader, writer):
            found[difference.verdict].append(difference)
        notes += [f"spec.schema: {_describe([note])}" for note in found[ChangeVerdict.NOTE]]
        claim = f"{direction.lower()} compatible with {name}"
        if breaking := found[ChangeVerdict.BREAKING]:
            yield Problem(
                Reason.SCHEMA_INCOMPATIBLE,
                f"the new schema isn't {claim}: {_describe(breaking)}. Make a compatible change, or migrate the "
                "records to another topic with a ReplayJob. To allow it anyway, set schema.compatibility: None for "
                f"this change, and set it back to {mode} afterwards",
            )
        elif (unknown := found[ChangeVerdict.UNKNOWN]) and spec.allow_unproven != hash_text(new):
            yield Problem(
                Reason.SCHEMA_UNPROVEN,
                f"Sluice can't tell whether the new schema is {claim}: {_describe(unknown)}. If you have checked"
                f" it, set schema.allowUnproven: {hash_text(new)!r}",
            )


@lru_cache(1024)
def _list_differences(reader: SchemaText, writer: SchemaText) -> Sequence[SchemaDifference]:
    if reader.format != writer.format:
        formats = " and ".join(sorted((reader.format, writer.format)))
        return [
            SchemaDifference(
                verdict=ChangeVerdict.BREAKING, field="", reason=f"{formats} can't read each other's values"
            )
        ]
    try:
        return compile_schema(reader).compare(compile_schema(writer))
    except ValueError as error:
        return [
            SchemaDifference(
                verdict=ChangeVerdict.UNKNOWN, field="", reason=f"one of the two versions can't be compiled: {error}"
            )
        ]


def _describe(differences: Sequence[SchemaDifference]) -> str:
    parts = [
        (f"at {difference.field}, " if difference.field else "")
        + difference.reason
        + (f" (example: {difference.example[:_LONGEST_EXAMPLE]})" if difference.example else "")
        for difference in differences[:_SHOWN]
    ]
    more = len(differences) - _SHOWN
    return "; ".join(parts) + (f"; and {more} more" if more > 0 else "")


def warn_of_misreading(spec: TopicSchema) -> str | None:
    """The warning for an Avro schema by which values of another version are decoded without an error."""
    if spec.format is not SchemaFormat.AVRO or spec.versioned or spec.schema_id is not None:
        return None
    if spec.framing is not Framing.CONFLUENT:
        return None
    return (
        "spec.schema accepts any schema id, so Avro values of another version can be misread: set schema.registry, or "
        "schemaId and versions"
    )
