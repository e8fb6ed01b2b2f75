"""Look up what a JSON Schema declares for a position in a value: its types, its format, and its unit of time.

A migration needs this to write a result in the form that the target's schema expects. For example, a timestamp becomes
a number if the field's ``title`` is ``io.debezium.time.MicroTimestamp``, and a string otherwise.

A *place* is such a position, for example ``value.items[].price``. Start at `JsonPlaces.top`, and go down with
`JsonPlace.enter` and `JsonPlace.enter_item`. Unlike the formulas of `json_formulas`, places are approximate: they merge
all branches of ``anyOf``, ``oneOf`` and ``if``. That is safe because each result is validated afterwards.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from itertools import product
from typing import TYPE_CHECKING, Any, Final

from sluice.schema.format_interface import ChangeVerdict, MigrationChanges, MisfitError, SchemaDifference
from sluice.schema.time_units import NANOS_IN, UNIT_OF_NAME, differ_only_in_size

if TYPE_CHECKING:
    from jsonschema_rs import Resolved, Resolver

NUMERIC: Final = frozenset({"integer", "number"})
_MOST_PAIRS: Final = 20_000
_TYPE_NAMES: Final = {str: "string", int: "integer", float: "number"}
_Part = tuple[dict[str, Any], "Resolver"]
"""An object of a schema, and the resolver of its references."""


class JsonPlace:
    """All subschemas that can apply to one position in a value, from every branch of the schema."""

    def __init__(self, places: JsonPlaces, declarations: list[list[_Part]]) -> None:
        self._places = places
        self._parts = [part for parts in declarations for part in parts]
        self.types = frozenset(_list_types(self._parts))
        self.choices = frozenset(
            value for node, _ in self._parts for value in node.get("enum", ()) if isinstance(value, str)
        )
        self.formats = frozenset(str(node["format"]) for node, _ in self._parts if "format" in node)
        self.units = {unit for parts in declarations for unit in _list_units(parts)}

    @property
    def unit(self) -> str | None:
        """The unit of a number here, by its ``title``. Raises MisfitError if the alternatives disagree."""
        if len(self.units) > 1:
            raise MisfitError("the alternatives in its JSON Schema specify different units for the same time field")
        return next(iter(self.units), None)

    @cached_property
    def properties(self) -> dict[str, JsonPlace]:
        """The declared properties of an object."""
        declared: dict[str, list[tuple[Any, Resolver]]] = {}
        for node, resolver in self._parts:
            properties = node.get("properties")
            if not isinstance(properties, dict):
                continue
            for name, part in properties.items():
                declared.setdefault(name, []).append((part, resolver))
        return {name: self._places.find(parts) for name, parts in declared.items()}

    @cached_property
    def others(self) -> JsonPlace:
        """The place of all properties that aren't declared by name."""
        return self._places.find(
            (part, resolver)
            for node, resolver in self._parts
            for part in (node.get("additionalProperties"), *(node.get("patternProperties") or {}).values())
        )

    @cached_property
    def items(self) -> list[JsonPlace]:
        """The places of an array's items: one for each item of a tuple, followed by one for all remaining items."""
        split = [(*_split_items(node), resolver) for node, resolver in self._parts]
        return [
            self._places.find((first[at] if at < len(first) else rest, resolver) for first, rest, resolver in split)
            for at in range(max((len(first) for first, _, _ in split), default=0) + 1)
        ]

    def enter(self, step: Any) -> JsonPlace:
        """The place of an object's property."""
        return self.properties.get(step) or self.others

    def enter_item(self, index: int) -> JsonPlace:
        """The place of an array's item."""
        return self.items[min(index, len(self.items) - 1)]

    @property
    def required(self) -> set[str]:
        """The properties that some alternative requires."""
        lists = (node.get("required") for node, _ in self._parts)
        return {name for names in lists if isinstance(names, list) for name in names}

    @property
    def has_default(self) -> bool:
        """Whether the schema states a default."""
        return any("default" in node for node, _ in self._parts)


class JsonPlaces:
    """The places of one schema. Places are cached by their subschemas, so a recursive schema has a finite number."""

    def __init__(self, root: Resolved) -> None:
        self._targets: dict[tuple[str, str], tuple[Any, Resolver]] = {}
        self._places: dict[frozenset[int], JsonPlace] = {}
        self.top = self.find([(root.contents, root.resolver)])

    def find(self, declarations: Iterable[tuple[Any, Resolver]]) -> JsonPlace:
        """Return the place that these subschemas describe."""
        objects = [(node, resolver) for node, resolver in declarations if isinstance(node, dict)]
        key = frozenset(id(node) for node, _ in objects)  # ids stay unique, since the places keep the objects alive
        if key not in self._places:
            self._places[key] = JsonPlace(self, [self._expand(*declaration) for declaration in objects])
        return self._places[key]

    def _expand(self, first: dict[str, Any], resolver: Resolver) -> list[_Part]:
        """Return a subschema and all subschemas that it includes through references and combinations."""
        parts: dict[int, _Part] = {}
        todo: list[tuple[Any, Resolver]] = [(first, resolver)]
        for node, outer_scope in todo:  # the loop appends to this list
            if not isinstance(node, dict) or id(node) in parts:
                continue
            scope = _enter_scope(node, outer_scope)
            parts[id(node)] = node, scope
            todo += self._follow_references(node, scope)
            todo += [(branch, scope) for branch in _list_branches(node)]
        return list(parts.values())

    def _follow_references(self, node: dict[str, Any], scope: Resolver) -> list[tuple[Any, Resolver]]:
        from jsonschema_rs import ReferencingError

        targets = []
        for word in ("$ref", "$dynamicRef", "$recursiveRef"):
            if isinstance(node.get(word), str):
                # The schema has compiled, so a reference can only fail here if its draft ignores the keyword.
                with suppress(ReferencingError):
                    targets.append(self._follow(scope, node[word]))
        return targets

    def _follow(self, resolver: Resolver, reference: str) -> tuple[Any, Resolver]:
        if (key := (resolver.base_uri, reference)) not in self._targets:
            target = resolver.lookup(reference)
            self._targets[key] = target.contents, target.resolver
        return self._targets[key]


def describe_changes(reader: JsonPlace, writer: JsonPlace) -> MigrationChanges:
    """The properties that only one of two schemas has, and the times whose unit changes.

    Both schemas are walked in step. A place is a position in a value, such as ``value.items[].price``, with all that a
    schema declares for it.
    """
    differences: list[SchemaDifference] = []
    dropped: list[str] = []
    defaulted: list[str] = []
    converted: list[str] = []
    todo = [(reader, writer, "value")]
    seen = {(reader, writer)}
    for new, old, where in todo:  # the loop appends to this list
        if len(todo) > _MOST_PAIRS:
            differences.append(
                SchemaDifference(
                    verdict=ChangeVerdict.UNKNOWN, field="", reason="the schemas are too complex to compare"
                )
            )
            break
        _compare_place_units(new, old, where, differences, converted)
        if old.properties and new.properties:
            undeclared = [name for name in old.properties if name not in new.properties]
            dropped += [f"{where}.{name} (kept in the value as an undeclared field)" for name in undeclared]
        defaulted += [f"{where}.{name}" for name in _list_defaulted(new, old)]
        for inner_new, inner_old, inner_where in _pair_inner_places(new, old, where):
            if (inner_new, inner_old) not in seen:
                seen.add((inner_new, inner_old))
                todo.append((inner_new, inner_old, inner_where))
    return MigrationChanges(differences, dropped, defaulted, converted)


def _compare_place_units(
    new: JsonPlace, old: JsonPlace, where: str, differences: list[SchemaDifference], converted: list[str]
) -> None:
    """Add each change of a time's unit to ``converted`` if the new unit is finer, and otherwise to ``differences``."""
    old_units = sorted(filter(None, old.units))
    new_units = sorted(filter(None, new.units))
    for old_unit, new_unit in product(old_units, new_units):
        if differ_only_in_size(old_unit, new_unit) and NANOS_IN[old_unit] > NANOS_IN[new_unit]:
            converted.append(f"{where} is converted from {old_unit} to {new_unit}")
        elif old_unit != new_unit:
            reason = f"{new_unit} can't represent every value of {old_unit}"
            differences.append(SchemaDifference(verdict=ChangeVerdict.BREAKING, field=where, reason=reason))


def _list_defaulted(new: JsonPlace, old: JsonPlace) -> list[str]:
    """The properties that have become required, and that have a default."""
    return [name for name in sorted(new.required - old.required) if new.enter(name).has_default]


def _pair_inner_places(new: JsonPlace, old: JsonPlace, where: str) -> list[tuple[JsonPlace, JsonPlace, str]]:
    """The places of both schemas for each declared property, for all other members, and for each declared item."""
    pairs = [(new.enter(name), old.enter(name), f"{where}.{name}") for name in old.properties | new.properties]
    pairs.append((new.others, old.others, f"{where}[]"))
    item_count = max(len(new.items), len(old.items))
    pairs += [(new.enter_item(index), old.enter_item(index), f"{where}[]") for index in range(item_count)]
    return pairs


def _enter_scope(node: dict[str, Any], outer: Resolver) -> Resolver:
    """The resolver for the references inside a subschema. It differs from the outer one if there is an ``$id``."""
    from jsonschema_rs import ReferencingError

    name = node.get("$id")
    if isinstance(name, str) and not outer.base_uri.endswith(name.strip("./#")):
        with suppress(ReferencingError):  # drafts before 6 have no such keyword
            return outer.lookup(name).resolver
    return outer


def _list_branches(node: dict[str, Any]) -> list[Any]:
    """The subschemas of a node's combinations and of its ``then`` and ``else``. A missing one is None."""
    branches = []
    for word in ("allOf", "anyOf", "oneOf"):
        if isinstance(node.get(word), list):
            branches += node[word]
    return [*branches, node.get("then"), node.get("else")]


def _list_types(parts: list[_Part]) -> Iterator[str]:
    """The types that subschemas declare. One without ``type`` has the types of its ``enum`` or ``const``."""
    for node, _ in parts:
        stated = node.get("type", ())
        if isinstance(stated, str):
            yield stated
        else:
            yield from stated
        if stated:
            continue
        for value in (*node.get("enum", ()), node.get("const")):
            if type(value) in _TYPE_NAMES:
                yield _TYPE_NAMES[type(value)]


def _list_units(parts: list[_Part]) -> set[str | None]:
    """The units of one declaration; None stands for a number without one."""
    units: set[str | None] = {unit for node, _ in parts if (unit := UNIT_OF_NAME.get(str(node.get("title"))))}
    return units or ({None} if NUMERIC.intersection(_list_types(parts)) else set())


def _split_items(node: dict[str, Any]) -> tuple[list[Any], Any]:
    """The schemas of an array's first items, and that of the rest, in any draft."""
    if isinstance(items := node.get("items"), list):
        return items, node.get("additionalItems")
    return first if isinstance(first := node.get("prefixItems"), list) else [], items
