"""Predict what a migration's expression does to the fields, from its syntax and the two schemas.

The plan of a replay lists the result, so that a user sees lost data before any record is written. For example, with
``{'id': value.id, 'price': value.cents / 100}``, it lists every other field of the source as dropped, every other field
of the target as set to its default, and warns of the division if ``price`` can hold a fraction.

`_Tracer.trace` evaluates the expression with placeholders instead of data: a `_Source` for a part of the record, a
`_Built` for a map or list that the expression creates, and a `_Number` for a calculation. Along the way it records
which paths of the source are read. `_Tracer.write` then compares the result with the target's types.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from sluice.cel.expressions import VARIABLES
from sluice.cel.parser import CelParser
from sluice.cel.syntax import Syntax
from sluice.schema.format_interface import FRACTION_ADVICE, ChangeVerdict, MigrationChanges, SchemaDifference
from sluice.schema.value_types import Types, ValueType, is_unknown, unite

_ITEM: Final = "[]"
"""The step to any item of a list, or to any value of a map."""
_PASSING_ON: Final = ("dyn", "or", "orValue", "value", "optional.of", "optional.ofNonZeroValue")
_BLIND: Final = ("has", "size", "type", "hasValue")
"""Functions that don't read the content of their argument. A field that is only passed to them counts as dropped."""
_MOST_STEPS: Final = 20_000
_Path = tuple[str, ...]


@dataclass(frozen=True, eq=False)
class _Source:
    """A part of the source's value."""

    path: _Path
    types: Types


@dataclass(frozen=True, eq=False)
class _Built:
    """A map or list that the expression builds. Items, and values under computed keys, are at `_ITEM`."""

    kind: type
    parts: dict[str, list[_Value]] = field(default_factory=dict)


@dataclass(frozen=True)
class _Number:
    """A computed number. ``division``: the text of a division of whole numbers that it comes from."""

    is_whole: bool
    division: str | None = None
    is_text: bool = False
    """The number was passed to ``string()``. A decimal field accepts that string, so only the plan can warn."""


_Value = _Source | _Built | _Number
_Scope = Mapping[str, list[_Value]]


def describe_migration(cel: str, source: Types, target: Types, *, to_json: bool) -> MigrationChanges:
    """The fields that a valid expression never reads or never sets, and the results that won't fit the target."""
    tracer = _Tracer(cel, to_json)
    try:
        result = tracer.trace(CelParser(cel, VARIABLES).tree, {"value": [_Source((), source)]})
        tracer.use(result)
        tracer.write(result, target, (), frozenset())
        dropped = [*tracer.list_unread((), source), *tracer.undeclared]
    except RecursionError:
        return MigrationChanges(
            [SchemaDifference(verdict=ChangeVerdict.UNKNOWN, field="", reason="it is too complex to list its fields")]
        )
    return MigrationChanges(tracer.differences, dropped, tracer.defaulted, tracer.converted)


class _Tracer:
    """Evaluates an expression for all records at the same time: each part yields a list of its possible values."""

    def __init__(self, text: str, to_json: bool) -> None:
        self._text, self._to_json, self._steps = text, to_json, 0
        self._read: set[_Path] = set()
        self.differences: list[SchemaDifference] = []
        self.defaulted: list[str] = []
        self.undeclared: list[str] = []
        self.converted: list[str] = []

    def _count(self, steps: int = 1) -> None:
        self._steps += steps
        if self._steps > _MOST_STEPS:
            raise RecursionError  # `describe_migration` reports this as too complex, like deep nesting

    def _warn(self, path: _Path | None, reason: str) -> None:
        self.differences.append(
            SchemaDifference(verdict=ChangeVerdict.UNKNOWN, field="" if path is None else _name(path), reason=reason)
        )

    def trace(self, node: Syntax, scope: _Scope) -> list[_Value]:
        """Return the possible values of a part of the expression, without irrelevant ones such as strings."""
        if node.kind == "constant":
            is_number = isinstance(node.value, int | float)
            return [_Number(is_whole=isinstance(node.value, int))] if is_number else []
        if node.kind == "variable":
            if node.name in scope:
                return scope[node.name]
            return [_Number(is_whole=True)] if node.name in ("offset", "partition") else []
        if node.kind == "macro":
            return self._trace_macro(node, scope)
        parts = [self.trace(part, scope) for part in node.parts]
        self._count(sum(map(len, parts)))
        if node.kind == "list":
            return [_Built(list, {_ITEM: [value for values in parts for value in values]})]
        if node.kind == "map":
            built = _Built(dict)
            # A map's parts alternate between keys and values.
            for key, possible_keys, values in zip(node.parts[::2], parts[::2], parts[1::2], strict=True):
                self.use(possible_keys)
                built.parts.setdefault(_name_step(key), []).extend(values)
            return [built]
        if node.kind == "lookup":
            self.use(parts[1])
            return self._enter(parts[0], _name_step(node.parts[1]))
        return self._trace_operation(node, parts)

    def _trace_operation(self, node: Syntax, parts: list[list[_Value]]) -> list[_Value]:
        """Return the possible results of an operator or function, given those of each operand in ``parts``.

        Operands whose content is examined are marked as read. Those that are only passed on are returned instead,
        because the result may still be discarded.
        """
        values = [value for some in parts for value in some]
        if node.name == "?:":
            condition, if_true, if_false = parts
            self.use(condition)
            return [*if_true, *if_false]
        joins_lists = node.name == "+" and any(map(_is_list, values))
        if node.name in _PASSING_ON or joins_lists:
            return values
        # A comparison with null only tests whether a value is set, and doesn't read its content.
        has_null_operand = any(part.kind == "constant" and part.value is None for part in node.parts)
        if node.name not in _BLIND and not has_null_operand:
            self.use(values)
        if node.name in ("int", "uint", "size"):
            return [_Number(is_whole=True)]
        if node.name == "string":  # a string matters only if it contains the result of a division of whole numbers
            return [replace(value, is_text=True) for value in values if isinstance(value, _Number) and value.division]
        if node.name in ("+", "-", "*", "/", "%", "double") and all(parts):
            return self._trace_arithmetic(node, parts)
        return []

    def _trace_arithmetic(self, node: Syntax, operands: list[list[_Value]]) -> list[_Value]:
        """Return a calculation's result, which remembers any division of whole numbers that went into it.

        Such a division loses the fraction. If its result is then used as a double, warn immediately.
        """
        numbers = [value for values in operands for value in values if isinstance(value, _Number)]
        if any(number.is_text for number in numbers):
            return []
        division = next((number.division for number in numbers if number.division), None)
        may_be_whole = all(any(map(_may_be_whole, values)) for values in operands)
        if node.name == "double" or not may_be_whole:
            self._warn_of_division(None, division)
            return [_Number(False)]
        if node.name == "/":
            division = self._text[node.begin : node.end]
        return [_Number(True, division)]

    def _warn_of_division(self, path: _Path | None, division: str | None) -> None:
        if division is not None:
            self._warn(path, f"a record is invalid if {division} has a remainder: {FRACTION_ADVICE}")

    def _trace_macro(self, node: Syntax, scope: _Scope) -> list[_Value]:
        among = self.trace(node.parts[0], scope)
        items = self._enter([value for value in among if _is_list(value) or _is_open(value)], _ITEM)
        results = [self.trace(part, {**scope, node.value: items}) for part in node.parts[1:]]
        for values in results[: -1 if node.name == "map" else None]:
            self.use(values)
        if node.name in ("map", "filter"):
            return [_Built(list, {_ITEM: results[-1] if node.name == "map" else items})]
        return []

    def _enter(self, values: Sequence[_Value], step: str) -> list[_Value]:
        """The values that a lookup of ``step`` can find in these values."""
        found: list[_Value] = []
        for value in values:
            if isinstance(value, _Source):
                found.append(self._enter_source(value, step))
            elif isinstance(value, _Built):
                for key, parts in value.parts.items():
                    if key == step or _ITEM in (key, step):
                        found += parts
        return found

    def _enter_source(self, source: _Source, step: str) -> _Source:
        is_field = any(step in alternative.fields for alternative in source.types)
        has_fields = any(alternative.fields for alternative in source.types)
        if step == _ITEM and has_fields:  # a computed key may refer to any field
            self.use([source])
        path = (*source.path, step if is_field else _ITEM)
        return _Source(path, _find_part(source.types, step))

    def use(self, values: Sequence[_Value]) -> None:
        """Note that these values are read, with all that is in them."""
        self._count(len(values))
        for value in values:
            if isinstance(value, _Source):
                self._read.add(value.path)
            elif isinstance(value, _Built):
                self.use(_list_inner_values(value))

    def list_unread(self, path: _Path, types: Types) -> Iterator[str]:
        """The fields at or below ``path`` of which the expression reads nothing."""
        if path in self._read:
            return
        names = dict.fromkeys(name for alternative in types for name in alternative.fields)
        if not any(read[: len(path)] == path for read in self._read) and (path or not names):
            yield _name(path)
            return
        for step in names or [_ITEM]:
            yield from self.list_unread((*path, step), _find_part(types, step))

    def write(self, values: Sequence[_Value], target: Types, path: _Path, outer: frozenset[object]) -> None:
        """Compare values with the target's types at ``path``.

        ``outer`` identifies the pairs of source and target records around the path, to stop at a recursive schema.
        """
        for value in values:
            self._count()
            if isinstance(value, _Number):
                self._write_number(value, target, path)
            elif is_unknown(target):
                self.write(_list_inner_values(value), target, path, outer)
            elif isinstance(value, _Built):
                self._write_parts(value.kind, value.parts, target, path, outer)
            else:
                self._write_source(value, target, path, outer)

    def _write_number(self, number: _Number, target: Types, path: _Path) -> None:
        """Warn if a division of whole numbers drops a fraction that the target could store."""
        kinds = {alternative.kind for alternative in target}
        if number.is_text:
            if float in kinds and str not in kinds:
                self._warn(path, f"{number.division} drops the fraction: {FRACTION_ADVICE}")
        elif object in kinds or (float in kinds and (self._to_json or int not in kinds)):
            self._warn_of_division(path, number.division)

    def _write_source(self, value: _Source, target: Types, path: _Path, outer: frozenset[object]) -> None:
        """Compare a part of the source that is copied unchanged with the ``target`` types: its enums, fields and items.

        ``outer`` contains the pairs of source and target records around ``path``, to stop at a recursive schema.
        """
        target_names = _collect_enum_names(target)
        target_records = tuple(other.fields for other in target if other.fields)
        for alternative in value.types:
            pair = alternative.fields, target_records
            is_recursion = alternative.fields and pair in outer
            if alternative.names and target_names:
                self._write_enum(alternative.names, target_names, path)
            elif alternative.kind in (dict, list) and not is_recursion:
                parts: dict[str, list[_Value]] = {}
                for step in alternative.fields or [_ITEM]:
                    parts[step] = [_Source((*value.path, step), _find_part((alternative,), step))]
                self._write_parts(alternative.kind, parts, target, path, outer | {pair})

    def _write_enum(self, names: Iterable[str], target_names: set[str], path: _Path) -> None:
        self.converted.append(f"{_name(path)} is converted by the name of the enum value, so its number can change")
        missing = [name for name in names if not _has_like(name, target_names)]
        if missing:
            self._warn(path, f"the target's enum doesn't include {', '.join(missing[:5])}, so such records are invalid")

    def _write_parts(
        self, kind: type, parts: Mapping[str, list[_Value]], target: Types, path: _Path, outer: frozenset[object]
    ) -> None:
        """Compare the entries of a map or list with the ``target`` type of this ``kind`` that fits them best.

        ``parts`` contains the possible values by field name, or under `_ITEM` for list items and computed keys. Fields
        that remain unset or that the target doesn't declare are noted. ``outer`` is passed on to `write`.
        """
        fitting = [alternative for alternative in target if alternative.kind is kind]
        if not fitting:
            return
        chosen = max(fitting, key=lambda alternative: _rate_fit(alternative, parts))
        if branch := _find_chosen_branch(parts, chosen):
            self.write(branch, target, path, outer)
            return
        if _ITEM not in parts:  # a computed key may set any field
            self._note_unset_fields(chosen, parts, path)
        for step, values in parts.items():
            types = _find_part((chosen,), step)
            if not types:
                self._warn((*path, step), "the target's schema has no such field, so records that have it are invalid")
            elif chosen.fields and step not in (*chosen.fields, _ITEM):
                self.undeclared.append(f"{_name((*path, step))} (kept in the value as an undeclared field)")
            self.write(values, types, (*path, step), outer)

    def _note_unset_fields(self, record: ValueType, parts: Mapping[str, list[_Value]], path: _Path) -> None:
        for name in record.fields:
            if name in parts:
                continue
            if name in record.without_default:
                self._warn((*path, name), "the expression doesn't set it, and it has no default")
            elif self._to_json:
                self.defaulted.append(f"{_name((*path, name))} (remains unset)")
            else:
                self.defaulted.append(_name((*path, name)))


def _find_chosen_branch(parts: Mapping[str, list[_Value]], record: ValueType) -> list[_Value]:
    """The inner values of a map such as ``{'shop.Card': …}``, which chooses the branch of a union. Otherwise empty."""
    if len(parts) != 1 or not record.fields:
        return []
    ((key, values),) = parts.items()
    if key == _ITEM or key in record.fields or not all(map(_is_map, values)):
        return []
    return values


def _list_inner_values(value: _Value) -> list[_Value]:
    """The items or entries of a value, if the expression builds it."""
    if not isinstance(value, _Built):
        return []
    return [part for values in value.parts.values() for part in values]


def _collect_enum_names(types: Types) -> set[str]:
    """The names of the types' enum values, and the strings among their choices."""
    names: set[str] = set()
    for alternative in types:
        values = alternative.names or alternative.choices or ()
        names.update(value for value in values if isinstance(value, str))
    return names


def _name(path: _Path) -> str:
    return "value" + "".join(step if step == _ITEM else f".{step}" for step in path)


def _name_step(key: Syntax) -> str:
    return key.value if key.kind == "constant" and isinstance(key.value, str) else _ITEM


def _find_part(types: Types, step: str) -> Types:
    name = None if step == _ITEM else step
    return unite(alternative.find_part(name) for alternative in types if alternative.kind in (dict, list, object))


def _has_kind(value: _Value, kind: type) -> bool:
    if isinstance(value, _Source):
        return any(alternative.kind is kind for alternative in value.types)
    return isinstance(value, _Built) and value.kind is kind


def _is_list(value: _Value) -> bool:
    return _has_kind(value, list)


def _is_map(value: _Value) -> bool:
    return _has_kind(value, dict)


def _is_open(value: _Value) -> bool:
    return _has_kind(value, object)


def _may_be_whole(value: _Value) -> bool:
    return value.is_whole if isinstance(value, _Number) else _has_kind(value, int) or _is_open(value)


def _rate_fit(target: ValueType, parts: Mapping[str, object]) -> int:
    """Higher for the branch of a union that has more of these fields, and fewer others."""
    return -len(parts.keys() ^ set(target.fields))


def _has_like(name: str, known: set[str]) -> bool:
    """Whether an enum has a name, with or without a prefix."""
    return name in known or any(other.endswith(f"_{name}") or name.endswith(f"_{other}") for other in known)
