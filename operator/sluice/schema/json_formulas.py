"""Translate a JSON Schema of any draft into a logical formula. `json_comparison` has the overview.

JSON Schema has dozens of keywords, and their meaning depends on the draft. A formula has few operations, so the search
doesn't need to know about drafts or references. For example::

    {"required": ["n"], "properties": {"n": {"type": "integer", "minimum": 1}}}

    all(required("n"), property("n", all(type(integer, whole), min(1))))

These are the operations. `Formulas.holds` is their exact definition.

    ==========  ========================  ==================================================================
    op          arg                       holds if
    ==========  ========================  ==================================================================
    all                                   every part holds. Without parts, this is the schema ``true``
    any                                   at least one part holds. Without parts, this is ``false``
    one                                   exactly one part holds
    not                                   its part doesn't hold
    ref         a unique object           its part holds. This closes the cycle of a recursive ``$ref``
    type        a set of kinds            the value has one of the kinds
    enum        the values                the value equals one of them
    min, max    (limit, is exclusive)     the number, or the size of any other value, is within the limit
    multiple    a Fraction                the number is a multiple of it
    text        (keywords, draft)         a real validator accepts the string (patterns and formats)
    required    a name                    the object has the property
    property    a name                    the property is missing or satisfies the part
    properties  pattern, rest or names    each property whose name satisfies part 0 satisfies part 1
    item        an index                  the item is missing or satisfies the part
    items       an index                  all items from that index on satisfy the part
    contains    a count                   at least that many items satisfy the part
    unique                                no two items are equal
    opaque      keywords, or an object    unknown: `Formulas.holds` raises OpaqueKeywordError
    ==========  ========================  ==================================================================

As in JSON Schema, a condition only restricts the kinds of values that it is about: ``min(1)`` for numbers holds for
every string. Its negation therefore also says that the value is a number.

To support another keyword, express it with these operations in `FormulaBuilder`. If that isn't possible, translate it
to ``opaque``, which leads to the verdict "unknown". Never ignore a keyword that restricts values, because the
comparison would then call a breaking change compatible. `json_value_types` reads the same formulas.
"""

import json
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass
from fractions import Fraction
from functools import cache, lru_cache
from itertools import combinations
from typing import Any, Final

import jsonschema_rs as library

NUMBERS: Final = ("integer", "fraction", "whole")
"""The kinds of numbers: 1, 1.5 and 1.0. The last is a kind of its own because only draft 4 says it is no integer."""
KINDS: Final = ("string", *NUMBERS, "boolean", "null", "object", "array")
_KINDS_OF_TYPES: Final = {"number": NUMBERS, "integer": ("integer", "whole")}
_MEMBER_OPS: Final = {"object": ("property", "properties"), "array": ("item", "items")}
"""For objects and arrays, the operation that restricts one member, and the operation that restricts many."""
_KINDS_OF_SIZES: Final = {"Length": "string", "Items": "array", "Properties": "object"}
_KEYWORDS_SINCE: Final = {
    library.Draft6: ("const", "contains", "propertyNames"),
    library.Draft7: ("if",),
    library.Draft201909: (
        *("dependentRequired", "dependentSchemas", "minContains", "maxContains"),
        *("unevaluatedProperties", "unevaluatedItems", "$recursiveRef"),
    ),
    library.Draft202012: ("prefixItems", "$dynamicRef"),
}
_MOST_STEPS: Final = 1_000_000
"""Limit on the work of one comparison: about a second."""
_NO_FORMAT: Final = "\\ {[ ^"
"""A string that is invalid in every format and encoding. If a validator accepts it, it doesn't check the keyword."""


class OpaqueKeywordError(Exception):
    """A formula has a keyword that only a real validator can evaluate."""


class UndecidedError(Exception):
    """A comparison has used up its budget of steps."""


@dataclass(eq=False, slots=True, kw_only=True)
class Formula:
    """A condition on a JSON value. The module's docstring lists the operations.

    Attributes:
        kinds: the kinds of values that the condition restricts. It holds for values of all other kinds.
        key: a number that is the same for formulas with the same structure, even if they are from different schemas.
            This lets the search see that both schemas share a condition, without having to understand it.
        field: the path of the value that the condition is about, such as ``.items[]``, for messages.
        of_writer: whether the formula is from the writer's schema.
    """

    op: str
    arg: Any
    parts: tuple[Formula, ...]
    kinds: tuple[str, ...]
    key: int
    field: str
    of_writer: bool


def find_kind(value: Any) -> str:
    """Return the kind of a parsed value, which is one of `KINDS`."""
    if isinstance(value, float):
        return "whole" if value.is_integer() else "fraction"
    return {str: "string", int: "integer", bool: "boolean", dict: "object", list: "array"}.get(type(value), "null")


def freeze_value(value: Any) -> Hashable:
    """Return a hashable form of a value that follows JSON Schema's equality: 1 equals 1.0, but doesn't equal true."""
    if isinstance(value, dict):
        return frozenset((name, freeze_value(part)) for name, part in value.items())
    if isinstance(value, list):
        return ("array", *map(freeze_value, value))
    return ("boolean", value) if isinstance(value, bool) else value


@lru_cache(256)
def _compile_keywords(keywords: str, draft: int) -> library.Validator:
    classes = {library.Draft4: library.Draft4Validator, library.Draft6: library.Draft6Validator}
    classes |= {library.Draft7: library.Draft7Validator, library.Draft201909: library.Draft201909Validator}
    build = classes.get(draft, library.Draft202012Validator)
    return build(json.loads(keywords), validate_formats=True, offline=True, pattern_options=library.RegexOptions())


def _hides_siblings(schema: dict[str, Any], scope: library.Resolved) -> bool:
    """Return whether the schema's other keywords are ignored, as drafts up to 7 do next to ``$ref``."""
    return scope.draft <= library.Draft7 and "$ref" in schema


def enter_scope(schema: dict[str, Any], scope: library.Resolved) -> library.Resolved:
    """Return the scope in which a subschema's references are resolved: ``scope``, unless it has its own ``$id``."""
    own_id = schema.get("id" if scope.draft == library.Draft4 else "$id")
    if not isinstance(own_id, str) or own_id.startswith("#") or _hides_siblings(schema, scope):
        return scope
    # After following a reference to this schema, the scope is already the right one. A relative id must not be applied
    # twice.
    entered = scope.resolver.base_uri.endswith(own_id.strip("./#")) and schema == scope.contents
    return scope if entered else scope.resolver.lookup(own_id)


class Formulas:
    """Creates and evaluates the formulas of one comparison, and counts its steps.

    The search can take exponential time, and users supply the schemas. So every loop or recursion whose length depends
    on a schema has to call `spend`. Counting steps instead of seconds gives the same verdict on every machine.
    """

    def __init__(self) -> None:
        self._keys: dict[Hashable, int] = {}
        self._steps = 0
        self.split_one = cache(self._split_one)

    def spend(self, steps: int = 1) -> None:
        """Count work. Raises UndecidedError when there was too much."""
        self._steps += steps
        if self._steps > _MOST_STEPS:
            raise UndecidedError

    def make(
        self, op: str, arg: Any = None, parts: Iterable[Formula] = (), kinds: tuple[str, ...] = KINDS,
        field: str = "", of_writer: bool = False,
    ) -> Formula:  # fmt: skip
        """Build a formula. The ``arg`` of ``enum`` is given as a list of values."""
        parts = tuple(parts)
        self.spend(1 + len(parts))
        if op in ("all", "any", "one") and len(parts) == 1:
            return parts[0]
        if op == "enum":
            arg = {freeze_value(value): value for value in arg}
        shape = (op, frozenset(arg) if op == "enum" else arg, kinds, *(part.key for part in parts))
        return Formula(
            op=op,
            arg=arg,
            parts=parts,
            kinds=kinds,
            key=self._keys.setdefault(shape, len(self._keys)),
            field=field,
            of_writer=of_writer,
        )

    def _split_one(self, formula: Formula, holds: bool) -> Formula:
        """Rewrite ``one`` with ``all``, ``any`` and ``not``.

        The two forms are equivalent. The first gives the search fewer cases if the formula has to hold, and the second
        if it has to fail (no part holds, or two do).
        """

        def join(op: str, *parts: Formula) -> Formula:
            return self.make(op, None, parts, field=formula.field, of_writer=formula.of_writer)

        def make_only(chosen: Formula) -> Formula:
            return join("all", *(part if part is chosen else join("not", part) for part in formula.parts))

        if holds:
            return join("any", *map(make_only, formula.parts))
        pairs = join("any", *(join("all", *pair) for pair in combinations(formula.parts, 2)))
        return join("all", join("any", *formula.parts), join("not", pairs))

    def holds(self, formula: Formula, value: Any) -> bool:
        """Evaluate a formula for a value. Raises OpaqueKeywordError if it reaches an ``opaque`` formula.

        This uses ``sum`` instead of ``all`` and ``any`` so that it never stops early. It thus does at least as much
        work as a real validator, and `json_comparison` relies on that to keep expensive values away from the
        validators.
        """
        self.spend()
        kind = find_kind(value)
        if kind not in formula.kinds:
            return True
        arg = formula.arg
        parts = formula.parts
        match formula.op:
            case "all" | "ref" | "any" | "one" | "not":
                count = sum(self.holds(part, value) for part in parts)
                return _combination_holds(formula.op, count, len(parts))
            case "type":
                return kind in arg
            case "enum":
                return freeze_value(value) in arg
            case "min" | "max":
                size = Fraction(str(value)) if kind in NUMBERS else len(value)
                return _limit_holds(formula.op, size, *arg)
            case "multiple":
                return not Fraction(str(value)) % arg
            case "text":
                return _compile_keywords(*arg).is_valid(value)
            case "required":
                return arg in value
            case "property":
                return arg not in value or self.holds(parts[0], value[arg])
            case "properties":
                return not sum(not self.holds(parts[1], value[name]) for name in value if self.holds(parts[0], name))
            case "item":
                return arg >= len(value) or self.holds(parts[0], value[arg])
            case "items":
                return not sum(not self.holds(parts[0], item) for item in value[arg:])
            case "contains":
                return bool(sum(self.holds(parts[0], item) for item in value) >= arg)
            case "unique":
                return len(set(map(freeze_value, value))) == len(value)
        raise OpaqueKeywordError(formula.op)


def _select_effective_keywords(schema: dict[str, Any], scope: library.Resolved) -> dict[str, Any]:
    """A schema without the keywords that its draft ignores, because they are newer or stand beside a ``$ref``."""
    words = ["$ref"] if _hides_siblings(schema, scope) else list(schema)
    unknown = {word for draft, added in _KEYWORDS_SINCE.items() if scope.draft < draft for word in added}
    return {word: schema[word] for word in words if word not in unknown}


def _combination_holds(op: str, holding: int, total: int) -> bool:
    """Evaluate a logical operation from the number of its parts that hold."""
    if op == "any":
        return holding > 0
    if op == "one":
        return holding == 1
    if op == "not":
        return holding == 0
    return holding == total


def _limit_holds(op: str, size: Fraction | int, limit: Fraction | int, exclusive: bool) -> bool:
    if size == limit:
        return not exclusive
    return size > limit if op == "min" else size < limit


@dataclass(frozen=True)
class _EvaluatedMembers:
    """The properties or items that the other keywords of a schema evaluate.

    Attributes:
        cases: for each name or index, the conditions under which it is evaluated.
        patterns: names that match one of these are always evaluated.
        everything: if one of these conditions holds, all properties or items are evaluated.
    """

    cases: dict[Any, list[Formula]]
    patterns: list[Formula]
    everything: list[Formula]


class FormulaBuilder:
    """Translates one schema into a formula. ``declared`` counts how often the schema declares each property name."""

    def __init__(self, formulas: Formulas, *, of_writer: bool, checks_formats: bool) -> None:
        self._formulas, self._of_writer, self._checks_formats = formulas, of_writer, checks_formats
        self._references: dict[tuple[str, str], Formula] = {}
        self._field = ""
        self.declared: Counter[str] = Counter()

    def _make(self, op: str, *parts: Formula, arg: Any = None, kinds: tuple[str, ...] = KINDS) -> Formula:
        return self._formulas.make(op, arg, parts, kinds, self._field, self._of_writer)

    def build(self, schema: Any, scope: library.Resolved, step: str = "") -> Formula:
        """Translate a schema or subschema. ``step`` is its path from the parent's value, such as ``.name``."""
        if isinstance(schema, bool):
            return self._make("all" if schema else "any")
        scope = enter_scope(schema, scope)
        schema = _select_effective_keywords(schema, scope)
        outer_field = self._field
        self._field += step
        parts = [
            *self._build_scalars(schema, scope.draft),
            *self._build_objects(schema, scope),
            *self._build_arrays(schema, scope),
            *self._build_combinations(schema, scope),
        ]
        # These two come last, because their meaning depends on all the other keywords.
        for word, kind in (("unevaluatedProperties", "object"), ("unevaluatedItems", "array")):
            if word in schema:
                siblings = self._make("all", *parts)
                parts += self._build_unevaluated(siblings, kind, self.build(schema[word], scope, "[]"))
        formula = self._make("all", *parts)
        self._field = outer_field
        return formula

    def _build_scalars(self, schema: dict[str, Any], draft: int) -> Iterator[Formula]:
        if "type" in schema:
            yield self._build_type(schema["type"], draft)
        if "enum" in schema:
            yield self._make("enum", arg=schema["enum"])
        if "const" in schema:
            yield self._make("enum", arg=[schema["const"]])
        yield from self._build_limits(schema, "min")
        yield from self._build_limits(schema, "max")
        if "multipleOf" in schema:
            yield self._make("multiple", arg=Fraction(str(schema["multipleOf"])), kinds=NUMBERS)
        if "pattern" in schema:
            yield self._build_pattern(schema["pattern"])
        yield from self._build_formats(schema, draft)

    def _build_type(self, types: str | list[str], draft: int) -> Formula:
        kinds_of_types = dict(_KINDS_OF_TYPES)
        if draft == library.Draft4:
            kinds_of_types["integer"] = ("integer",)
        kinds: set[str] = set()
        for name in types if isinstance(types, list) else [types]:
            kinds.update(kinds_of_types.get(name, [name]))
        return self._make("type", arg=frozenset(kinds))

    def _build_limits(self, schema: dict[str, Any], op: str) -> Iterator[Formula]:
        """Translate the lower limits on numbers and sizes if ``op`` is ``min``, or the upper ones if it is ``max``."""
        # In draft 4, exclusiveMinimum is a boolean that modifies minimum. In later drafts it is a limit of its own.
        exclusive = schema.get(f"exclusive{op.title()}imum", False)
        if f"{op}imum" in schema:
            limit = Fraction(str(schema[f"{op}imum"]))
            yield self._make(op, arg=(limit, exclusive is True), kinds=NUMBERS)
        if not isinstance(exclusive, bool):
            yield self._make(op, arg=(Fraction(str(exclusive)), True), kinds=NUMBERS)
        for size, kind in _KINDS_OF_SIZES.items():
            if op + size in schema:
                yield self._make(op, arg=(int(schema[op + size]), False), kinds=(kind,))

    def _build_formats(self, schema: dict[str, Any], draft: int) -> Iterator[Formula]:
        """Translate the keywords for the format of a string, and for the encoding of its content."""
        content_words = ("contentEncoding", "contentMediaType")
        # Whether a validator checks these keywords depends on the draft, so the validator is tried with a string that
        # it has to reject. The formula then records a fixed draft, so that equal keywords of different drafts get the
        # same key.
        checked: list[tuple[tuple[str, ...], int]] = [(content_words, library.Draft7)]
        if self._checks_formats:
            checked.append((("format",), library.Draft202012))
        for words, common_draft in checked:
            keywords = {word: schema[word] for word in words if word in schema}
            if keywords and not _compile_keywords(json.dumps(keywords), draft).is_valid(_NO_FORMAT):
                yield self._make("text", arg=(json.dumps(keywords), common_draft), kinds=("string",))
        content = {}
        # Consumers decode a string according to these keywords even if validators ignore them, so a change has to be
        # noticed. Equal keywords give opaque formulas with equal keys; see `ValueSearch._find_string`.
        for word in content_words:
            if word in schema:
                content[word] = schema[word]
                yield self._make("opaque", arg=json.dumps(content), kinds=("string",))

    def _build_pattern(self, pattern: str) -> Formula:
        return self._make("text", arg=(json.dumps({"pattern": pattern}), library.Draft202012), kinds=("string",))

    def _build_objects(self, schema: dict[str, Any], scope: library.Resolved) -> Iterator[Formula]:
        """Yield a formula for each of the schema's keywords that restrict the properties of an object.

        A ``property`` formula restricts the value under one name. A ``properties`` formula has two parts: if a name
        satisfies the first part, its value must satisfy the second.
        """

        def make(op: str, arg: Any, *parts: Formula) -> Formula:
            return self._make(op, *parts, arg=arg, kinds=("object",))

        yield from (make("required", name) for name in schema.get("required", ()))
        for name, inner in schema.get("properties", {}).items():
            self.declared[name] += 1
            yield make("property", name, self.build(inner, scope, f".{name}"))
        # `additionalProperties` applies to the names that satisfy none of these formulas.
        covered_names = [self._make("enum", arg=list(schema.get("properties", ())))]
        for pattern, inner in schema.get("patternProperties", {}).items():
            covered_names.append(self._build_pattern(pattern))
            yield make("properties", "pattern", covered_names[-1], self.build(inner, scope, ".*"))
        if "additionalProperties" in schema:
            inner = self.build(schema["additionalProperties"], scope, ".*")
            yield make("properties", "rest", self._make("not", self._make("any", *covered_names)), inner)
        if "propertyNames" in schema:
            # A property with an invalid name has to satisfy `false`, so it can't exist.
            invalid_name = self._make("not", self.build(schema["propertyNames"], scope))
            yield make("properties", "names", invalid_name, self._make("any"))
        for keyword in ("dependencies", "dependentRequired", "dependentSchemas"):
            for name, inner in schema.get(keyword, {}).items():
                # `required` alone holds for every value that isn't an object, so the type is needed too.
                present = self._make("all", self._make("type", arg=frozenset({"object"})), make("required", name))
                then = self.build({"required": inner} if isinstance(inner, list) else inner, scope)
                # Either the property is absent, or the object also satisfies what depends on the property.
                yield self._make("any", self._make("not", present), self._make("all", present, then))

    def _build_arrays(self, schema: dict[str, Any], scope: library.Resolved) -> Iterator[Formula]:
        """Yield a formula for each of the schema's keywords that restrict the items of an array."""

        def make(op: str, arg: Any, *parts: Formula) -> Formula:
            return self._make(op, *parts, arg=arg, kinds=("array",))

        leading, rest = schema.get("prefixItems", ()), schema.get("items")
        if isinstance(rest, list):  # before draft 2020-12, a list in `items` described the leading items
            leading, rest = rest, schema.get("additionalItems")
        yield from (make("item", at, self.build(inner, scope, f"[{at}]")) for at, inner in enumerate(leading))
        if rest is not None:
            yield make("items", len(leading), self.build(rest, scope, "[]"))
        if schema.get("uniqueItems"):
            yield make("unique", None)
        if "contains" in schema:
            inner = self.build(schema["contains"], scope, "[]")
            yield make("contains", int(schema.get("minContains", 1)), inner)
            if "maxContains" in schema:
                too_many = make("contains", int(schema["maxContains"]) + 1, inner)
                yield self._make("not", self._make("all", self._make("type", arg=frozenset({"array"})), too_many))

    def _build_combinations(self, schema: dict[str, Any], scope: library.Resolved) -> Iterator[Formula]:
        for op in ("all", "any", "one"):
            if f"{op}Of" in schema:
                yield self._make(op, *(self.build(inner, scope) for inner in schema[f"{op}Of"]))
        if "not" in schema:
            yield self._make("not", self.build(schema["not"], scope))
        if "if" in schema:
            test, then, otherwise = (self.build(schema.get(word, True), scope) for word in ("if", "then", "else"))
            yield self._make(
                "any", self._make("all", test, then), self._make("all", self._make("not", test), otherwise)
            )
        if "$ref" in schema:
            yield self._build_reference(schema["$ref"], scope)
        # A dynamic reference depends on the path of the evaluation, and a custom meta-schema can redefine keywords.
        # The unique argument keeps such a formula from being equal to any other.
        if (
            "$dynamicRef" in schema
            or "$recursiveRef" in schema
            or "json-schema.org/" not in schema.get("$schema", "json-schema.org/")
        ):
            yield self._make("opaque", arg=object())

    def _build_reference(self, reference: str, scope: library.Resolved) -> Formula:
        key = (scope.resolver.base_uri, reference)
        if key not in self._references:
            target = scope.resolver.lookup(reference)
            # A reference that leads back here while the target is being built gets this placeholder.
            placeholder = self._make("ref", arg=object())
            self._references[key] = placeholder
            self._references[key] = self.build(target.contents, target)
            placeholder.parts = (self._references[key],)
        return self._references[key]

    def _build_unevaluated(self, siblings: Formula, kind: str, inner: Formula) -> list[Formula]:
        """Translate ``unevaluatedProperties`` or ``unevaluatedItems``, whose subschema is ``inner``.

        A property (or item) has to satisfy ``inner`` unless another keyword of the same schema has evaluated it. A
        keyword inside ``anyOf``, ``oneOf`` or ``if`` only counts if its branch holds. So this walks through the
        ``siblings``, and collects the conditions under which each property is evaluated. The result is opaque if that
        can't be expressed.
        """
        evaluated = self._find_evaluated(siblings, kind)
        if evaluated is None:
            return [self._make("opaque", arg=object())]
        single, many = _MEMBER_OPS[kind]
        each = []
        for name, conditions in evaluated.cases.items():
            # A name that is always evaluated, by a pattern or under the empty condition, needs no formula.
            has_pattern = any(self._formulas.holds(pattern, name) for pattern in evaluated.patterns)
            is_unconditional = any(condition.op == "all" and not condition.parts for condition in conditions)
            if not has_pattern and not is_unconditional:
                satisfies_inner = self._make(single, inner, arg=name, kinds=(kind,))
                each.append(self._make("any", *conditions, satisfies_inner))
        if kind == "object":
            named = self._make("enum", arg=list(evaluated.cases))
            unnamed = self._make("not", self._make("any", named, *evaluated.patterns))
            rest = self._make(many, unnamed, inner, arg="rest", kinds=(kind,))
        else:
            rest = self._make(many, inner, arg=len(evaluated.cases), kinds=(kind,))
        return [self._make("any", *evaluated.everything, self._make("all", *each, rest))]

    def _find_evaluated(self, siblings: Formula, kind: str) -> _EvaluatedMembers | None:
        """Collect the conditions under which properties or items are evaluated. None if they can't be expressed."""
        single, many = _MEMBER_OPS[kind]
        evaluated = _EvaluatedMembers({}, [], [])
        for part, conditions in self._walk_branches(siblings):
            is_pattern = part.op == many and part.arg == "pattern"
            if part.op == single:
                evaluated.cases.setdefault(part.arg, []).append(self._make("all", *conditions))
            elif is_pattern and not conditions:
                evaluated.patterns.append(part.parts[0])
            elif part.op == many and part.arg not in ("pattern", "names"):
                evaluated.everything.append(self._make("all", *conditions))
            elif kind in part.kinds and (is_pattern or part.op in ("ref", "opaque", "contains")):
                return None
        return evaluated

    def _walk_branches(self, formula: Formula) -> Iterator[tuple[Formula, tuple[Formula, ...]]]:
        """Yield the innermost parts of combinations and references, each with the branches that contain it."""
        todo: list[tuple[Formula, tuple[Formula, ...]]] = [(formula, ())]
        while todo:
            self._formulas.spend()
            part, branches = todo.pop()
            if part.op in ("any", "one"):
                todo += [(branch, (*branches, branch)) for branch in part.parts]
            elif part.op == "all" or (part.op == "ref" and part.parts):
                todo += [(inner, branches) for inner in part.parts]
            else:
                yield part, branches
