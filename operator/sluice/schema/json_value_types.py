"""Derive the types of a JSON Schema's values, for the type check of CEL expressions.

This reads the schema's formula (`json_formulas`), in which drafts and references are already resolved. Conditions such
as ``not`` and ``minimum`` are ignored. The types may therefore allow more than the schema does, which is the safe
direction: the type check rejects an expression only for what the types rule out.
"""

from collections.abc import Callable
from typing import Any, Final

from jsonschema_rs import ReferencingError

from sluice.schema.json_formulas import (
    KINDS,
    NUMBERS,
    Formula,
    FormulaBuilder,
    Formulas,
    OpaqueKeywordError,
    UndecidedError,
    find_kind,
)
from sluice.schema.json_schema import JsonSchema
from sluice.schema.value_types import ANY, BOOL, INT, NULL, NUMBER, Types, ValueType

_BOTH: Final = ("all", "ref")
_EITHER: Final = ("any", "one")
_TOO_COMPLEX: Final = (UndecidedError, OpaqueKeywordError, RecursionError)
_Allowed = frozenset[str] | None
"""None allows everything."""


def describe_values(schema: JsonSchema) -> Types:
    """The types of a schema's valid values."""
    formulas = Formulas()
    try:
        builder = FormulaBuilder(formulas, of_writer=False, checks_formats=False)
        return _describe(formulas, builder.build(schema.root.contents, schema.root))
    except (*_TOO_COMPLEX, ReferencingError):
        return ANY


def _describe(formulas: Formulas, formula: Formula) -> Types:
    """Return the types that a value can have if it satisfies the formula.

    `_find_allowed` returns None if the formula doesn't restrict the kinds or the strings. The types of properties and
    items are found only on request, because a schema can be recursive.
    """
    kinds = _find_allowed(formula, _read_kinds, {})
    fields = _list_fields(formula)
    if kinds is None and not fields:
        return ANY
    if kinds is None:
        kinds = frozenset(KINDS)

    def find_part(kind: str, name: str | None) -> Types:
        try:
            return _describe(formulas, _project(formulas, formula, kind, name, {}))
        except _TOO_COMPLEX:
            return ANY

    strings = _find_allowed(formula, _read_strings, {})
    by_kind: dict[str, Types] = {
        "object": (ValueType(kind=dict, fields=fields, find_part=lambda name: find_part("object", name)),),
        "array": (ValueType(kind=list, find_part=lambda _: find_part("array", None)),),
        "string": (ValueType(kind=str, choices=None if strings is None else tuple(sorted(strings))),),
        "boolean": BOOL,
        "null": NULL,
    }
    described: list[ValueType] = []
    if "fraction" in kinds:
        described += NUMBER
    elif not kinds.isdisjoint(NUMBERS):
        described += INT
    for kind, types in by_kind.items():
        if kind in kinds:
            described += types
    return tuple(described)


def _read_kinds(formula: Formula) -> _Allowed:
    if formula.op == "enum":
        kinds = frozenset(map(find_kind, formula.arg.values()))
        return kinds if kinds.isdisjoint(("integer", "whole")) else kinds | {"integer", "whole"}  # 1 equals 1.0
    return formula.arg if formula.op == "type" else None


def _read_strings(formula: Formula) -> _Allowed:
    if formula.op == "enum":
        return frozenset(value for value in formula.arg.values() if isinstance(value, str))
    return frozenset() if formula.op == "type" and "string" not in formula.arg else None


def _find_allowed(formula: Formula, read: Callable[[Formula], _Allowed], known: dict[Formula, _Allowed]) -> _Allowed:
    """Combine what ``read`` returns for the simple conditions: intersect it for ``all``, and unite it for ``any``.

    ``read`` returns the set that one condition allows, or None if it allows everything, and so does this function.
    ``known`` caches the results.
    """
    if formula not in known:
        known[formula] = None  # a recursive reference that leads back here allows everything
        if formula.op in _BOTH or formula.op in _EITHER:
            parts = [_find_allowed(part, read, known) for part in formula.parts]
            limits = [part for part in parts if part is not None]
            if formula.op in _BOTH and limits:
                known[formula] = frozenset.intersection(*limits)
            elif formula.op in _EITHER and len(limits) == len(parts):
                known[formula] = frozenset[str]().union(*limits)
        else:
            known[formula] = read(formula)
    return known[formula]


def _project(formulas: Formulas, formula: Formula, kind: str, name: str | None, known: dict[Any, Formula]) -> Formula:
    """Return the formula for one part of an object or array: for its property ``name``, or for any of its items.

    An empty ``all`` allows every value, and an empty ``any`` allows none. ``known`` caches the results.
    """
    if formula not in known:
        known[formula] = formulas.make("all")  # the default, and the result for a reference that leads back here
        if formula.op in _BOTH or formula.op in _EITHER:
            parts = [_project(formulas, part, kind, name, known) for part in formula.parts]
            known[formula] = formulas.make("all" if formula.op in _BOTH else "any", parts=parts)
        elif kind not in (_read_kinds(formula) or KINDS):
            known[formula] = formulas.make("any")  # the value can't be of this kind
        elif kind in formula.kinds and _applies_to(formulas, formula, name):
            known[formula] = formula.parts[-1]
    return known[formula]


def _applies_to(formulas: Formulas, formula: Formula, name: str | None) -> bool:
    if formula.op == "properties":
        # Whether a name has a format depends on spec.schema.checkFormats, which isn't applied here.
        return name is not None and formula.arg != "names" and formulas.holds(formula.parts[0], name)
    return (formula.op, formula.arg) in (("property", name), ("items", 0))


def _list_fields(formula: Formula) -> tuple[str, ...]:
    """The names that a formula declares or requires for the value itself."""
    todo, seen = [formula], {formula}
    for current in todo:  # the loop appends to this list
        if current.op in _BOTH or current.op in _EITHER:
            todo += [part for part in current.parts if part not in seen]
            seen.update(current.parts)
    return tuple(dict.fromkeys(part.arg for op in ("property", "required") for part in todo if part.op == op))
