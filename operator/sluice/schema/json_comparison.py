"""Decide whether one JSON Schema accepts every value that another one accepts.

The *writer's* schema is the one that records were written with, and the *reader's* schema is the one that a consumer
validates them with. A change is compatible if there is no counterexample, which is a value that the writer's schema
accepts and the reader's schema rejects. For example, these two schemas have the counterexample ``{"n": 0}``::

    writer: {"type": "object", "properties": {"n": {"type": "integer", "minimum": 0}}}
    reader: {"type": "object", "properties": {"n": {"type": "integer", "minimum": 1}}}

A comparison of keywords would reject harmless changes, such as moving a part into ``$defs``, and a validator can only
judge a value that it is given. So Sluice searches for the counterexample itself, in three steps:

1. `json_formulas` translates both schemas into logical formulas, which are independent of the draft.
2. For each top-level condition of the reader, `json_counterexample_search` looks for a value that satisfies the
   writer's formula and violates that condition. Searching once per condition finds the problems of several fields, not
   only the first.
3. This module passes each value that was found to the real validators of both schemas.

The verdict for a condition depends on the outcome:

- Compatible, if the search proves that there is no counterexample. Nothing is reported.
- ``BREAKING``, if the validators confirm the counterexample. Two changes are breaking without one, because they change
  what a valid value means: another unit of time (`json_units`), and another ``contentEncoding`` or
  ``contentMediaType``.
- ``UNKNOWN``, if the search finds neither a proof nor a confirmed value, or uses up its budget of steps.
- ``NOTE``, if the proof assumes that old records don't contain a property that only the reader declares.

The validators catch a wrong counterexample, but nothing checks a wrong proof at run time. After changing the formulas
or the search, run ``tests/unit/schema/test_json_properties.py`` with a large ``SLUICE_TEST_SCHEMAS``. It tests the
proofs against the real validator, with random schemas and values.
"""

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from jsonschema_rs import ReferencingError

from sluice.schema.format_interface import ChangeVerdict, SchemaDifference
from sluice.schema.json_counterexample_search import ValueSearch
from sluice.schema.json_formulas import Formula, FormulaBuilder, Formulas, OpaqueKeywordError, UndecidedError
from sluice.schema.json_units import compare_units

if TYPE_CHECKING:
    from sluice.schema.json_schema import JsonSchema

_TOP: Final = "value"
_MOST_DIFFERENCES: Final = 10
_LONGEST_QUOTE: Final = 200
_NEW_PROPERTY: Final = (
    "the property is optional, and the producer's schema allows it without declaring it; a record is rejected only "
    "if it already has this property with content that doesn't match"
)
_REJECTS: Final = "the consumer's schema rejects it"
_NO_PROOF: Final = "Sluice found no value that the consumer's schema rejects, but can't rule one out"


def compare_json_schemas(reader: JsonSchema, writer: JsonSchema) -> list[SchemaDifference]:
    """Return the differences that affect the reader, at most one for each field.

    The real validators of both schemas have confirmed every example in the result.
    """
    found: dict[str, SchemaDifference] = {}
    try:
        for difference in _find_differences(reader, writer):
            earlier = found.setdefault(difference.field, difference)
            # For the same field, a difference with an example wins, and then one that is breaking.
            if difference.example or (difference.verdict == ChangeVerdict.BREAKING and not earlier.example):
                found[difference.field] = difference
            if sum(each.verdict == ChangeVerdict.BREAKING for each in found.values()) == _MOST_DIFFERENCES:
                break
    except UndecidedError, RecursionError, OverflowError, ReferencingError, ValueError:
        found.setdefault(
            _TOP,
            SchemaDifference(
                verdict=ChangeVerdict.UNKNOWN, field=_TOP, reason="the schemas are too complex to compare"
            ),
        )
    return list(found.values())


def _find_differences(reader: JsonSchema, writer: JsonSchema) -> Iterator[SchemaDifference]:
    """Search for values that the writer's schema accepts and the reader's rejects, and yield what they show.

    There is one search for each top-level condition of the reader that the writer doesn't have too. A search returns
    None if there is no such value, a candidate that the real validators have to confirm, or a ``doubt`` with the field
    that it couldn't decide.
    """
    yield from compare_units(reader, writer, _TOP)
    formulas = Formulas()
    of_reader = FormulaBuilder(formulas, of_writer=False, checks_formats=reader.text.checks_formats)
    of_writer = FormulaBuilder(formulas, of_writer=True, checks_formats=writer.text.checks_formats)
    read = of_reader.build(reader.root.contents, reader.root)
    written = of_writer.build(writer.root.contents, writer.root)
    # These are counters, so a name is also new if the reader declares it in one more place than the writer.
    search = ValueSearch(formulas, of_reader.declared - of_writer.declared)
    given = {part.key for part in _list_conditions(written, formulas)}
    for condition in _list_conditions(read, formulas):
        if condition.key in given:
            continue
        found = search.find([(written, True), (condition, False)])
        if found is None:
            continue
        # Consumers would decode this field differently, although validators accept it.
        if found.doubt in search.unchecked:
            yield SchemaDifference(
                verdict=ChangeVerdict.BREAKING, field=_TOP + found.doubt, reason=search.unchecked[found.doubt]
            )
            continue
        if found.doubt is None:
            _require_affordable(formulas, (read, written), found.value)
            if writer.validator.is_valid(found.value) and not reader.validator.is_valid(found.value):
                yield from _describe_break(reader, found.value)
                continue
        yield SchemaDifference(
            verdict=ChangeVerdict.UNKNOWN, field=_TOP + (found.doubt or condition.field), reason=_NO_PROOF
        )
    yield from (
        SchemaDifference(verdict=ChangeVerdict.NOTE, field=_TOP + field, reason=_NEW_PROPERTY)
        for field in search.assumed
    )


def _list_conditions(formula: Formula, formulas: Formulas) -> list[Formula]:
    """Split a formula into the conditions that all have to hold."""
    formulas.spend()
    return [c for part in formula.parts for c in _list_conditions(part, formulas)] if formula.op == "all" else [formula]


def _require_affordable(formulas: Formulas, schemas: Iterable[Formula], value: Any) -> None:
    """Raise UndecidedError if a value is too expensive to validate. The validators have no limit on their work."""
    for formula in schemas:
        with suppress(OpaqueKeywordError):
            formulas.holds(formula, value)


def _describe_break(reader: JsonSchema, value: Any) -> Iterator[SchemaDifference]:
    example = json.dumps(value, ensure_ascii=False)
    errors = reader.list_errors(value, len(example))
    if not errors:
        yield SchemaDifference(verdict=ChangeVerdict.BREAKING, field=_TOP, reason=_REJECTS, example=example)
    for error in errors:
        path: list[Any] = list(error.instance_path)
        if error.kind.name == "required":
            path.append(error.kind.as_dict()["property"])
        field = _TOP + "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path)
        message = error.message if len(error.message) <= _LONGEST_QUOTE else "…" + error.message[-_LONGEST_QUOTE:]
        yield SchemaDifference(
            verdict=ChangeVerdict.BREAKING,
            field=field,
            reason=f"{_REJECTS}: {message}",
            example=example,
        )
