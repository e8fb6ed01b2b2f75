"""Compare two JSON Schemas: find values that the writer's accepts and the reader's rejects."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from jsonschema_rs import ReferencingError

from sluice.schema.compiled import ChangeVerdict, SchemaDifference
from sluice.schema.json_formulas import Formula, FormulaBuilder, Formulas, OpaqueKeywordError, UndecidedError
from sluice.schema.json_search import ValueSearch
from sluice.schema.json_units import compare_units

if TYPE_CHECKING:
    from sluice.schema.json_schema import JsonSchema

_TOP: Final = "value"
_MOST_DIFFERENCES: Final = 10
_LONGEST_QUOTE: Final = 200
_NEW_PROPERTY: Final = (
    "the property is optional, and the writer's schema allows it without declaring it; only a value that has it with"
    " other content would be rejected"
)
_NO_PROOF: Final = "no value was found that the reader's schema rejects here, but there may be one"


def compare_json_schemas(reader: JsonSchema, writer: JsonSchema) -> list[SchemaDifference]:
    """The differences, at most one for each field. Both real validators have confirmed each example."""
    found: dict[str, SchemaDifference] = {}
    try:
        for difference in _find_differences(reader, writer):
            earlier = found.setdefault(difference.field, difference)
            if difference.example or (difference.verdict == ChangeVerdict.BREAKING and not earlier.example):
                found[difference.field] = difference
            if sum(each.verdict == ChangeVerdict.BREAKING for each in found.values()) == _MOST_DIFFERENCES:
                break
    except (UndecidedError, RecursionError, OverflowError, ReferencingError, ValueError):
        found.setdefault(_TOP, SchemaDifference(ChangeVerdict.UNKNOWN, _TOP, "the schemas are too complex to compare"))
    return list(found.values())


def _find_differences(reader: JsonSchema, writer: JsonSchema) -> Iterator[SchemaDifference]:
    yield from compare_units(reader, writer, _TOP)
    formulas = Formulas()
    of_reader = FormulaBuilder(formulas, of_writer=False, checks_formats=reader.text.checks_formats)
    of_writer = FormulaBuilder(formulas, of_writer=True, checks_formats=writer.text.checks_formats)
    read, written = (
        of_reader.build(reader.root.contents, reader.root),
        of_writer.build(writer.root.contents, writer.root),
    )
    search = ValueSearch(formulas, of_reader.declared - of_writer.declared)
    given = {part.key for part in _list_conditions(written, formulas)}
    for condition in _list_conditions(read, formulas):
        if condition.key in given or not (found := search.find([(written, True), (condition, False)])):
            continue
        if found.doubt in search.unchecked:
            yield SchemaDifference(ChangeVerdict.BREAKING, _TOP + found.doubt, search.unchecked[found.doubt])
            continue
        if found.doubt is None:
            for formula in (read, written):
                with suppress(OpaqueKeywordError):
                    formulas.holds(formula, found.value)  # within the budget, which the validators don't have
            if writer.validator.is_valid(found.value) and not reader.validator.is_valid(found.value):
                yield from _describe_break(reader, found.value)
                continue
        yield SchemaDifference(ChangeVerdict.UNKNOWN, _TOP + (found.doubt or condition.field), _NO_PROOF)
    yield from (SchemaDifference(ChangeVerdict.NOTE, _TOP + field, _NEW_PROPERTY) for field in search.assumed)


def _list_conditions(formula: Formula, formulas: Formulas) -> list[Formula]:
    formulas.spend()
    return [c for part in formula.parts for c in _list_conditions(part, formulas)] if formula.op == "all" else [formula]


def _describe_break(reader: JsonSchema, value: Any) -> Iterator[SchemaDifference]:
    example = json.dumps(value, ensure_ascii=False)
    for error in reader.validator.iter_errors(value):
        path = [*error.instance_path, *([error.kind.as_dict()["property"]] if error.kind.name == "required" else [])]
        field = _TOP + "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path)
        message = error.message if len(error.message) <= _LONGEST_QUOTE else "…" + error.message[-_LONGEST_QUOTE:]
        yield SchemaDifference(ChangeVerdict.BREAKING, field, f"the reader's schema rejects it: {message}", example)
