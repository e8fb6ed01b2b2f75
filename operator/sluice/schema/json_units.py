"""Find fields whose unit of time differs between two JSON Schemas.

Kafka Connect's converter writes a time as an integer, and records the unit only in the ``title``. If that changes from
``io.debezium.time.Timestamp`` to ``io.debezium.time.MicroTimestamp``, every value is still valid, but consumers read it
wrong by a factor of 1,000. Formulas ignore titles, so this module walks through both schemas separately.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from sluice.schema.format_interface import ChangeVerdict, SchemaDifference
from sluice.schema.json_formulas import Formulas, enter_scope
from sluice.schema.time_units import UNIT_OF_NAME, differ_only_in_size

if TYPE_CHECKING:
    from jsonschema_rs import Resolved

    from sluice.schema.json_schema import JsonSchema


class _Subschema(NamedTuple):
    """A part of a schema. ``address`` is the same each time that a recursive reference leads to it."""

    address: tuple[str | int, ...]
    contents: Any
    scope: Resolved


def compare_units(reader: JsonSchema, writer: JsonSchema, top: str) -> Iterator[SchemaDifference]:
    """Yield the fields that the reader interprets in another unit. Raises UndecidedError if that is too much work."""
    if not all(map(_mentions_unit, (reader, writer))):
        return
    budget = Formulas()
    seen = set()
    places = [(top, _list_root(reader), _list_root(writer))]
    for place, reader_parts, writer_parts in places:  # the loop appends to this list
        read = _list_alternatives(reader_parts, budget)
        written = _list_alternatives(writer_parts, budget)
        pair = frozenset(part.address for part in read), frozenset(part.address for part in written)
        if pair in seen:
            continue
        seen.add(pair)
        if difference := _find_changed_unit(place, read, written):
            yield difference
        written_children = _list_children(written)
        for step, parts in _list_children(read).items():
            if step in written_children:
                places.append((place + step, parts, written_children[step]))


def _list_root(schema: JsonSchema) -> list[_Subschema]:
    return [_Subschema((), schema.root.contents, schema.root)]


def _find_changed_unit(place: str, read: list[_Subschema], written: list[_Subschema]) -> SchemaDifference | None:
    """The breaking change at a place, if the reader declares units there, but not all that the writer declares."""
    new = _list_units(read)
    old = _list_units(written)
    lost = old.keys() - new.keys()
    if not new or not lost:
        return None
    reason = f"{old[min(lost)]} would be read as {min(new.values())}, which changes the meaning of its values"
    is_converted = len(old) == len(new) == 1 and differ_only_in_size(*old, *new)
    return SchemaDifference(verdict=ChangeVerdict.BREAKING, field=place, reason=reason, is_converted=is_converted)


def _mentions_unit(schema: JsonSchema) -> bool:
    texts = (schema.text.definition, *dict(schema.text.imports).values())
    return any(name in text for text in texts for name in UNIT_OF_NAME)


def _list_units(parts: list[_Subschema]) -> dict[str, str]:
    titles = (part.contents.get("title") for part in parts)
    return {UNIT_OF_NAME[title]: title for title in titles if isinstance(title, str) and title in UNIT_OF_NAME}


def _list_alternatives(parts: list[_Subschema], budget: Formulas) -> list[_Subschema]:
    """These schemas, and all that describe the same value through references and combinations."""
    found: dict[tuple[str | int, ...], _Subschema] = {}
    todo = list(parts)
    for address, contents, outer in todo:  # the loop appends to this list
        budget.spend(10)
        if not isinstance(contents, dict) or address in found:
            continue
        scope = enter_scope(contents, outer)
        found[address] = _Subschema(address, contents, scope)
        if isinstance(reference := contents.get("$ref"), str):
            target = scope.resolver.lookup(reference)
            todo.append(_Subschema((scope.resolver.base_uri, reference), target.contents, target))
        for word in ("allOf", "anyOf", "oneOf"):
            todo += (_Subschema((*address, word, at), inner, scope) for at, inner in enumerate(contents.get(word, ())))
        todo += (_Subschema((*address, word), contents.get(word), scope) for word in ("then", "else"))
    return list(found.values())


def _list_children(parts: list[_Subschema]) -> dict[str, list[_Subschema]]:
    """The schemas of a value's properties and items, by the step that leads to each."""
    children = defaultdict(list)
    for address, contents, scope in parts:
        steps = {f".{name}": inner for name, inner in contents.get("properties", {}).items()}
        steps |= {".*": contents.get("additionalProperties"), "[]": contents.get("items")}
        for step, inner in steps.items():
            if isinstance(inner, dict):
                children[step].append(_Subschema((*address, step), inner, scope))
    return children
