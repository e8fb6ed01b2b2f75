"""Check an expression against the schemas of the values that it will read, and build the message for the user.

`type_check` finds the mistakes for one set of types. This module turns its findings into a verdict:

1. A part that has the same result for every record causes a rejection. A likely mistake only causes a warning.
2. A rejection is reduced to a warning if the part makes sense for another version of the schema, and the expression can
   still work (`_allow_for_other_versions`).
3. The suggested corrections are applied, and the result is checked again. The message includes "Did you mean" only if
   the corrected expression passes (`correct_expression`).

For example, ``value.status != 'SHIPED'`` is rejected because the enum has no such name, so that the comparison is never
false. The message suggests ``value.status != 'SHIPPED'``.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from sluice.api.choices import SchemaFormat
from sluice.cel.expressions import VARIABLES
from sluice.cel.parser import CelParser
from sluice.cel.type_check import FixedResult, TypeFinding, find_path_types, find_type_mistakes
from sluice.cel.type_rules import describe_types, drop_rare
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaText
from sluice.schema.value_types import ANY, NULL, Types, find_value_types, unite

_MOST_FINDINGS: Final = 3
_MOST_ROUNDS: Final = 4
"""The most rounds of corrections. Correcting a field can reveal a mistake in its comparison or its path."""
_LONGEST_SHOWN: Final = 300
_ID_KINDS: Final = {str, bytes, int, float, object}
_UNVALIDATED: Final = "To find records that break the schema, put dyn() around the value, as in dyn(value).id"


class ExpressionVerdict(NamedTuple):
    """The reason to refuse an expression, and the warning about it; each is None if there is none."""

    refusal: str | None = None
    warning: str | None = None


def is_plain_json(schema: Schema) -> bool:
    """Return whether a topic's values are read as plain JSON, because its records don't identify a schema version."""
    return schema.format == SchemaFormat.JSON_SCHEMA and not VersionFinder(schema).listed


class ValueSchemas:
    """The schema versions that an expression is checked against.

    ``seen`` are the versions in which the expression receives values; None stands for JSON without a schema. ``others``
    are the remaining versions of the same topics. A version is compiled only when it is needed.
    """

    def __init__(
        self, seen: Sequence[SchemaText | None], others: Sequence[SchemaText] = (), *, is_unvalidated: bool = False
    ) -> None:
        self._seen, self._others = dict.fromkeys(seen), dict.fromkeys(others)
        self.is_unvalidated = is_unvalidated
        """Whether values are read as plain JSON without validation, so that some may violate the schema."""

    @classmethod
    def of_current(cls, schemas: Sequence[Schema | None], *, is_for_ids: bool = False) -> ValueSchemas:
        """Return the versions for a selection or an id field, for which values are converted to the current version.

        JSON is the exception. It isn't converted for an id field, or if records don't identify their version, so the
        expression can then receive values of any version.
        """
        with_schema = [schema for schema in schemas if schema]
        unconverted = [
            schema
            for schema in with_schema
            if is_plain_json(schema) or (is_for_ids and schema.format == SchemaFormat.JSON_SCHEMA)
        ]
        current_texts = [schema.text if schema else None for schema in schemas]
        unconverted_texts = [version.text for schema in unconverted for version in schema.versions]
        all_texts = [version.text for schema in with_schema for version in schema.versions]
        is_unvalidated = bool(unconverted) and not is_for_ids
        return cls(seen=[*current_texts, *unconverted_texts], others=all_texts, is_unvalidated=is_unvalidated)

    @cached_property
    def types(self) -> Types:
        """The types of ``value``, which is null for a tombstone."""
        return unite([*(find_value_types(text) if text else ANY for text in self._seen), NULL])

    @cached_property
    def other_types(self) -> list[Types]:
        """The types of ``value`` in each other version."""
        return [find_value_types(text) + NULL for text in self._others if text not in self._seen]


_Find = Callable[[str, Types], list[TypeFinding]]


def check_selection(text: str, schemas: ValueSchemas) -> ExpressionVerdict:
    """Check an expression that selects records. Invalid syntax isn't reported here, but by compiling it."""
    return _judge(text, schemas, _find_in_selection, is_migration=False)


def check_migration(text: str, schemas: ValueSchemas) -> ExpressionVerdict:
    """Check the expression of a migration, which sees values in the shape of one version."""
    return _judge(text, schemas, _find_in_migration, is_migration=True)


def check_id_field(path: str, schemas: ValueSchemas) -> ExpressionVerdict:
    """Check the path of a field by which records are recognised."""
    return _judge(path, schemas, _find_in_path, is_migration=False)


def _find_in_selection(text: str, value: Types) -> list[TypeFinding]:
    return find_type_mistakes(text, CelParser(text, VARIABLES).tree, value, is_migration=False)


def _find_in_migration(text: str, value: Types) -> list[TypeFinding]:
    return find_type_mistakes(text, CelParser(text, VARIABLES).tree, value, is_migration=True)


def _find_in_path(path: str, value: Types) -> list[TypeFinding]:
    tree = CelParser(path, VARIABLES).tree
    types, findings = find_path_types(path, tree, value)
    if not findings and not any(alternative.kind in _ID_KINDS for alternative in drop_rare(types)):
        why = f"{path} is {describe_types(types)}, but an id has to be a string, bytes or a whole number"
        return [TypeFinding(tree, FixedResult.ERROR, why, is_decisive=True)]
    return findings


def _judge(text: str, schemas: ValueSchemas, find: _Find, *, is_migration: bool) -> ExpressionVerdict:
    """Check an expression against the schemas, and return a refusal, a warning or neither.

    A finding with a fixed ``result`` causes a refusal, and any other finding causes a warning.
    """
    try:
        findings = find(text, schemas.types)
    except ValueError, RecursionError:  # invalid syntax, or a chain of hundreds of operators
        return ExpressionVerdict()
    if any(finding.result is not None for finding in findings):
        findings = _allow_for_other_versions(text, findings, schemas, find, is_migration=is_migration)
    if refused := [finding for finding in findings if finding.result is not None]:
        refusal = _build_message(text, refused, schemas, find)
        # Suggest dyn() only if it would help. A finding that remains without the schema is about another variable.
        if schemas.is_unvalidated and len(find(text, ANY)) < len(findings):
            refusal += f". {_UNVALIDATED}"
        return ExpressionVerdict(refusal=refusal)
    return ExpressionVerdict(warning=_build_message(text, findings, schemas, find) if findings else None)


def _allow_for_other_versions(
    text: str, findings: list[TypeFinding], schemas: ValueSchemas, find: _Find, *, is_migration: bool
) -> list[TypeFinding]:
    """Turn a finding into a warning if the part is right for another version, unless the finding is decisive.

    A migration may be written for several versions, with a branch for each, so this applies to all its findings. A
    selection always receives values in the current version, so it only applies to fields that don't exist there.
    """
    places = {
        (finding.syntax.begin, finding.syntax.end) for finding in findings if is_migration or finding.is_about_field
    }
    right_elsewhere = _find_right_places(text, places, schemas, find)
    shape = "the version that it was written with" if is_migration else "the current version"
    note = f" (this fits another version of the schema, but each value is read with {shape})"
    allowed = []
    for finding in findings:
        if finding.result is not None and (finding.syntax.begin, finding.syntax.end) in right_elsewhere:
            result = finding.result if finding.is_decisive else None
            allowed.append(finding._replace(result=result, message=finding.message + note))
        else:
            allowed.append(finding)
    return allowed


def _find_right_places(
    text: str, places: set[tuple[int, int]], schemas: ValueSchemas, find: _Find
) -> set[tuple[int, int]]:
    """The places in an expression that contain no mistake for at least one other version of the schema."""
    if not places:
        return set()
    right = set()
    for types in schemas.other_types:
        mistakes = [finding.syntax for finding in find(text, types) if finding.result is not None]
        for begin, end in places:
            # A mistake inside a part makes the part's type unknown, so the part isn't proved right for that version.
            if not any(begin <= mistake.begin and mistake.end <= end for mistake in mistakes):
                right.add((begin, end))
    return right


def _build_message(text: str, findings: Sequence[TypeFinding], schemas: ValueSchemas, find: _Find) -> str:
    """Join the findings into one message, followed by the corrected expression if one passes the check.

    If that expression is too long or has several lines, only the changes are listed.
    """
    messages = list(dict.fromkeys(finding.message for finding in findings))
    if len(messages) > _MOST_FINDINGS + 1:  # a single further message is shown instead of being counted
        messages = [*messages[:_MOST_FINDINGS], f"and there are {len(messages) - _MOST_FINDINGS} more"]
    summary = "; ".join(messages)

    corrected = correct_expression(text, findings, lambda other: find(other, schemas.types))
    if corrected is None:
        return summary
    if len(corrected) <= _LONGEST_SHOWN and "\n" not in corrected.strip():
        return f"{summary}. Did you mean: {corrected.strip()}"
    edits = [finding.edit for finding in findings[:_MOST_FINDINGS] if finding.edit]
    changes = dict.fromkeys(f"{edit.text} in place of {text[edit.begin : edit.end]}" for edit in edits)
    return f"{summary}. Did you mean {', and '.join(changes)}" if changes else summary


def correct_expression(
    text: str, findings: Sequence[TypeFinding], find: Callable[[str], list[TypeFinding]]
) -> str | None:
    """Apply the findings' edits. Return None if the result would still be rejected, or would get a new warning.

    ``find`` checks an expression. A correction can reveal another mistake, so this takes several rounds.
    """
    # Warnings that the expression already has, and that the edits aren't meant to fix, don't count as new.
    existing_warnings = {finding.message for finding in find(text) if finding.result is None}
    unrelated_warnings = existing_warnings - {finding.message for finding in findings}
    for _ in range(_MOST_ROUNDS):
        edits = {finding.edit for finding in findings if finding.edit}
        # Edit from right to left, so that the positions of the remaining edits stay valid.
        unedited_end = len(text)
        for edit in sorted(edits, reverse=True):
            if edit.end <= unedited_end:  # an edit that overlaps another is made in the next round
                text = edit.apply(text)
                unedited_end = edit.begin
        try:
            findings = [finding for finding in find(text) if finding.message not in unrelated_warnings]
        except ValueError, RecursionError:
            return None
        if not edits:
            return None
        if not findings:
            return text
    return None
