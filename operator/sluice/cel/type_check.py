"""Find the parts of an expression that have the same result for every record, because of their types.

CEL is dynamically typed. If ``id`` is a string, ``value.id == 17`` is valid but always false, and a replay with that
selection would succeed without copying anything. This check finds such mistakes from the schema alone.

The checker walks the syntax tree, and passes information in both directions:

- Upwards go the *types* that each part can have (`schema.value_types`). `type_rules` decides which types an operation
  accepts. If it accepts none of them, the checker records a `TypeFinding`.
- Downwards goes the *need* (`_Need`), which says whether the whole expression depends on this part. In
  ``value.id == 17 && a``, the comparison has to be true, so the finding is *decisive*: no record can be selected. In
  ``value.id == 17 || a``, it isn't decisive.

A finding with a `FixedResult` is certain, and usually makes `schema_check` reject the expression. So the checker must
never report one for a part that could work. If a type is unknown (``ANY``), nothing is reported, which is how ``dyn()``
turns the check off. A lookup or calculation that was reported gets the unknown type too, so that one mistake doesn't
cause further findings. A finding without a fixed result is a *doubt*, and only leads to a warning.

``tests/unit/cel/test_type_check_drawn.py`` checks the findings against the evaluator, with random schemas.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from enum import Enum
from typing import Final, NamedTuple

from sluice.cel import expression_fix_suggestions
from sluice.cel import type_rules as rules
from sluice.cel.expression_fix_suggestions import TextEdit, TypedPart
from sluice.cel.misleading_results import find_doubts
from sluice.cel.null_guards import find_leaky_guards
from sluice.cel.operations import FUNCTIONS, CelOptional
from sluice.cel.syntax import Syntax
from sluice.schema.value_types import ANY, BOOL, INT, NULL, Types, ValueType, is_unknown, make_list_type, unite

_ORDERS: Final = ("<", "<=", ">", ">=")
_TIME_AS_NUMBER: Final = ". For a timestamp's seconds since 1970 write int(…), and for its milliseconds int(…) * 1000"
"""Advice that is given instead of a correction, because a correction would have to guess the number's unit."""


class FixedResult(Enum):
    """The result that a part has for every record for which it doesn't fail. The values are used in messages."""

    FALSE = "is never true"
    TRUE = "is never false"
    ERROR = "fails for every record"
    ABSENT = "never has a value"
    UNMATCHED = "never matches"
    """For an item of the list after ``in``."""


class _Need(Enum):
    """The result that a part must have for the whole expression to select or migrate a record."""

    TRUE = 1
    """The part has to be true."""
    VALUE = 2
    """The part can have any value, but must not fail."""
    NOTHING = 3
    """The expression can succeed without the part, as with one operand of ``||``."""


class TypeFinding(NamedTuple):
    """A mistake, or a likely mistake, in one part of an expression.

    Attributes:
        result: the part's result for every record. None if the part is only likely to be a mistake.
        edit: a suggested correction.
        is_decisive: because of this part, the expression can't select or migrate any record.
        is_about_field: the part refers to a field that doesn't exist.
    """

    syntax: Syntax
    result: FixedResult | None
    message: str
    edit: TextEdit | None = None
    is_decisive: bool = False
    is_about_field: bool = False


def find_type_mistakes(text: str, tree: Syntax, value: Types, *, is_migration: bool) -> list[TypeFinding]:
    """Return the findings for an expression, given the types of its variable ``value``."""
    checker = _TypeChecker(text, tree, is_migration=is_migration)
    scope = {**rules.make_variable_types(is_migration=is_migration), "value": value}
    if is_migration:
        checker.visit(tree, scope, _Need.VALUE)
    else:
        checker.visit_condition(tree, scope, _Need.TRUE)
    checker.check_guards(tree)
    return checker.findings


def find_path_types(text: str, tree: Syntax, value: Types) -> tuple[Types, list[TypeFinding]]:
    """The types of the field at a path such as ``value.order.id``, and the findings about the path."""
    checker = _TypeChecker(text, tree)
    return checker.visit(tree, {"value": value}, _Need.VALUE).types, checker.findings


_Scope = Mapping[str, Types]


class _TypeChecker:
    def __init__(self, text: str, tree: Syntax, *, is_migration: bool = False) -> None:
        self._is_migration = is_migration
        self.findings: list[TypeFinding] = []
        self._text = text
        self._visited: dict[int, TypedPart] = {}
        self._uses = Counter(self._get_text(node) for node in tree.walk() if node.kind in ("lookup", "variable"))
        # An expression that calls type(x) expects x to have several types, and may have a branch for each. The checker
        # doesn't follow branches, so it treats the type of x as unknown everywhere.
        calls = (node for node in tree.walk() if node.kind == "call" and node.name == "type")
        self._probed = {self._get_text(part) for call in calls for part in call.parts}

    def _get_text(self, syntax: Syntax) -> str:
        return self._text[syntax.begin : syntax.end]

    def _report(
        self, node: Syntax, need: _Need, result: FixedResult, why: str, edit: TextEdit | None = None, **more: bool
    ) -> None:
        fails_when_needed = result is FixedResult.ERROR and need is not _Need.NOTHING
        is_decisive = fails_when_needed or (result is FixedResult.FALSE and need is _Need.TRUE)
        message = f"{self._get_text(node)} {result.value}, because {why}"
        self.findings.append(TypeFinding(node, result, message, edit, is_decisive, **more))

    def _doubt(self, node: Syntax, message: str, edit: TextEdit | None = None) -> None:
        self.findings.append(TypeFinding(node, None, f"{self._get_text(node)} {message}", edit))

    def _make_part(self, node: Syntax, types: Types = ANY) -> TypedPart:
        return TypedPart(node, self._get_text(node), types)

    def visit(self, node: Syntax, scope: _Scope, need: _Need) -> TypedPart:
        """Check a part of the expression and everything in it, and return it with the types that it can have.

        ``scope`` contains the variables' types. ``need`` is the result that the part must have for the whole expression
        to succeed. Mistakes are added to ``findings``.
        """
        visitors: dict[str, Callable[[Syntax, _Scope, _Need], Types]] = {
            "constant": lambda *_: rules.make_constant_type(node.value),
            "variable": lambda *_: scope.get(node.name, ANY),
            "lookup": self._visit_lookup,
            "call": self._visit_call,
            "operator": self._visit_operator,
            "macro": self._visit_macro,
        }
        types = visitors.get(node.kind, self._visit_collection)(node, scope, need)
        part = self._make_part(node, types if types and self._get_text(node) not in self._probed else ANY)
        self._visited[id(node)] = part
        for message, edit in find_doubts(node, self._find_part, is_migration=self._is_migration):
            self._doubt(node, message, edit)
        return part

    def check_guards(self, tree: Syntax) -> None:
        """Report tests for presence that let null through. Call this after the visit, which finds the types."""
        for guard in find_leaky_guards(tree, self._find_part):
            self._doubt(guard.test, guard.message, guard.edit)

    def _find_part(self, node: Syntax) -> TypedPart:
        return self._visited.get(id(node)) or self._make_part(node)

    def _visit_all(self, nodes: Sequence[Syntax], scope: _Scope, need: _Need) -> list[TypedPart]:
        """Visit the operands of an operation that fails if one of them does."""
        return [self.visit(node, scope, _Need.NOTHING if need is _Need.NOTHING else _Need.VALUE) for node in nodes]

    def visit_condition(self, node: Syntax, scope: _Scope, need: _Need) -> None:
        part = self.visit(node, scope, need)
        if part.kinds.isdisjoint({bool, object}):
            self._report(node, need, FixedResult.ERROR, f"it is {rules.describe_types(part.types)}, not a condition")

    def _visit_collection(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        parts = self._visit_all(node.parts, scope, need)
        if node.kind == "map":
            return (ValueType(kind=dict, key_kind=object),)
        return make_list_type(ANY if node.value else unite(part.types for part in parts) or ANY)

    def _visit_lookup(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        parent, key = self._visit_all(node.parts, scope, need)
        is_optional = node.value or parent.kinds == {CelOptional}
        result = FixedResult.ABSENT if is_optional else FixedResult.ERROR
        found = self._look_up(node, need, result, parent, key, follows_dot=node.name == ".")
        return rules.make_optional_type(found) if is_optional else found

    def _look_up(
        self, node: Syntax, need: _Need, result: FixedResult, parent: TypedPart, key: TypedPart, *, follows_dot: bool
    ) -> Types:
        """Return the types of ``parent[key]``. If the key can't exist, report that ``node`` has this ``result``."""
        within = _unwrap_optional(parent)
        if any(alternative.kind in (object, CelOptional) for alternative in within):
            return ANY
        name = _read_constant_name(key)
        containers = [alternative for alternative in within if alternative.kind in (dict, list)]
        fitting = _filter_by_key(containers, key)
        if not fitting:
            why = _explain_wrong_key(parent, within, containers, name)
            edit = None
            if containers and not follows_dot:
                keys = self._make_part(node, _get_key_types(containers[0]))
                edit = expression_fix_suggestions.correct_comparison(keys, "in", keys, key)
            self._report(node, need, result, why, edit)
            return ANY
        entry_types = _unite_entries(fitting, name)
        fields = _list_declared_fields(fitting)
        if name is None or name in fields:
            return entry_types or ANY
        # The schema either rules the name out, or (as JSON Schema often does) allows it without declaring it. A map
        # without any declared fields is meant to have arbitrary keys, and gets no warning.
        if not entry_types:
            edit = expression_fix_suggestions.correct_field(key, name, fitting, follows_dot=follows_dot)
            why = f"{parent.text} has no field {name}: it has {_list(fields)}"
            self._report(node, need, result, why, edit, is_about_field=True)
            return ANY
        if fields and is_unknown(entry_types):
            edit = expression_fix_suggestions.correct_field(key, name, fitting, follows_dot=follows_dot)
            self._doubt(node, f"uses a field that the schema doesn't declare: it has {_list(fields)}", edit)
        return entry_types

    def _visit_call(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        """Check that a function accepts the types of its arguments, and return the types of its result."""
        if node.name == "has" or (node.name == "!" and node.parts[0][:2] == ("call", "has")):
            return self._visit_has(node, scope, need)
        if node.name in ("or", "orValue") and len(node.parts) == 2:
            return self._visit_alternative(node, scope, need)
        arguments = self._visit_all(node.parts, scope, need)
        types = [argument.types for argument in arguments]
        whole = self._make_part(node)
        if not rules.may_call(node.name, types):
            why = _describe_operands(*arguments)
            self._report(node, need, FixedResult.ERROR, why, expression_fix_suggestions.correct_call(whole, arguments))
        elif node.name in ("timestamp", "duration") and [part.kind for part in node.parts] == ["constant"]:
            self._check_time(whole, node.parts[0].value, need)
        return rules.find_call_result(node.name, types)

    def _visit_alternative(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        """Check ``or`` or ``orValue``, whose second argument may never be evaluated."""
        (first,) = self._visit_all(node.parts[:1], scope, need)
        otherwise = self.visit(node.parts[1], scope, _Need.NOTHING)
        if node.name == "or" or first.kinds != {CelOptional}:
            return ANY
        contents = [alternative.find_part(None) for alternative in first.types]
        return unite([*contents, otherwise.types])

    def _check_time(self, call: TypedPart, text: object, need: _Need) -> None:
        try:
            if isinstance(text, str):
                FUNCTIONS[call.syntax.name][str,](text)
        except ValueError, OverflowError:
            form = "2026-11-01T08:00:00Z, with a zone" if call.syntax.name == "timestamp" else "90s or 1h30m"
            why = f"a {call.syntax.name} is written like {form}"
            self._report(
                call.syntax, need, FixedResult.ERROR, why, expression_fix_suggestions.correct_time(call, str(text))
            )

    def _visit_has(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        """Check ``has(…)`` or ``!has(…)``. If the schema always sets the field, the user probably meant ``!= null``."""
        is_negated = node.name == "!"
        call = node.parts[0] if is_negated else node
        field = call.parts[0]
        parent, key = self._visit_all(field.parts, scope, need)
        inner_need = _Need.NOTHING if is_negated else need
        field_types = self._look_up(call, inner_need, FixedResult.FALSE, parent, key, follows_dot=True)
        maps = [alternative for alternative in parent.types if alternative.kind is dict]
        is_always_set = parent.kinds == {dict} and all(key.syntax.value in map_type.always_set for map_type in maps)
        if is_always_set:
            text = self._get_text(field)
            result = FixedResult.FALSE if is_negated else FixedResult.TRUE
            if rules.may_be_equal(field_types, NULL):
                sign = "==" if is_negated else "!="
                edit = self._make_part(node).replace(f"{text} {sign} null", is_comparison=True)
                why = "the field is present even if it is null"
            else:
                edit = None
                why = "the field is present even if it is empty or zero"
            self._judge_presence_test(node, need, result, text, why, edit)
        return BOOL

    def _judge_presence_test(
        self, node: Syntax, need: _Need, result: FixedResult, field: str, why: str, edit: TextEdit | None
    ) -> None:
        """Report a test for a missing or null field that always has the same result.

        If the expression uses the field a second time, the test is probably a harmless guard, as in
        ``has(value.a) && value.a > 1``. It is then reported only if it keeps every record from being selected.
        """
        if result is FixedResult.FALSE and need is _Need.TRUE:
            self._report(node, need, result, why, edit)
        elif self._uses[field] < 2:
            self._doubt(node, f"{result.value}, because {why}", edit)

    def _visit_macro(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        """Check a macro such as ``source.exists(x, x > 1)``, and return the types of its result.

        ``node.value`` is the name of the loop variable. ``node.parts`` contains the source and then the condition. For
        ``map``, the condition is optional, and the last part computes the new items.
        """
        (source,) = self._visit_all(node.parts[:1], scope, need)
        if source.kinds.isdisjoint({list, dict, object}):
            self._report(node, need, FixedResult.ERROR, f"{_describe_operands(source)}, not a list or a map")
        inner = {**scope, node.value: _find_members(source.types)}
        conditions = node.parts[1:-1] if node.name == "map" else node.parts[1:]
        for condition in conditions:
            self.visit_condition(condition, inner, _Need.NOTHING)
        if node.name == "map":
            return make_list_type(self.visit(node.parts[-1], inner, _Need.NOTHING).types)
        return make_list_type(inner[node.value]) if node.name == "filter" else BOOL

    def _visit_operator(self, node: Syntax, scope: _Scope, need: _Need) -> Types:
        """Check an operator and its operands, and return the types that its result can have.

        An operand inherits ``need`` only if the operator's result always depends on that operand.
        """
        sign = node.name
        if sign == "?:":
            self.visit_condition(node.parts[0], scope, _Need.NOTHING if need is _Need.NOTHING else _Need.VALUE)
            return unite([self.visit(branch, scope, _Need.NOTHING).types for branch in node.parts[1:]])
        if sign in ("&&", "||"):  # another operand can decide the result, even if this one fails
            all_must_be_true = sign == "&&" and need is _Need.TRUE
            for operand in node.parts:
                self.visit_condition(operand, scope, _Need.TRUE if all_must_be_true else _Need.NOTHING)
            return BOOL
        left, right = self._visit_all(node.parts, scope, need)
        if sign == "in":
            self._check_membership(node, need, left, right)
        elif sign in ("==", "!="):
            self._check_equality(node, need, left, right)
        elif sign in _ORDERS:
            self._check_order(node, need, left, right)
        elif not (result := rules.find_arithmetic_result(sign, left.types, right.types)):
            self._report(node, need, FixedResult.ERROR, _describe_operands(left, right))
            return ANY
        else:
            return result
        return BOOL

    def _check_equality(self, node: Syntax, need: _Need, left: TypedPart, right: TypedPart) -> None:
        """Report an ``==`` or ``!=`` whose sides can never be equal, with a correction if there is one."""
        # A comparison of two constants, such as 1 == 2, is a deliberate way to disable a part.
        if rules.may_be_equal(left.types, right.types) or left.syntax.kind == right.syntax.kind == "constant":
            return
        result = FixedResult.FALSE if node.name == "==" else FixedResult.TRUE
        whole = self._make_part(node)
        if NULL in (left.types, right.types):
            field = right if left.types == NULL else left
            why = f"{_describe_operands(field)}, and never null"
            edit = None
            if field.syntax.kind == "lookup" and field.syntax.name == ".":
                edit = whole.replace(f"!has({field.text})" if node.name == "==" else f"has({field.text})")
            self._judge_presence_test(node, need, result, field.text, why, edit)
        else:
            edit = expression_fix_suggestions.correct_comparison(whole, node.name, left, right)
            self._report(node, need, result, _describe_operands(left, right), edit)

    def _check_order(self, node: Syntax, need: _Need, left: TypedPart, right: TypedPart) -> None:
        """Check a comparison such as ``<``.

        Report operands that can never be ordered. Warn if only rare values can be ordered, or if an enum is compared
        with a string constant, which orders the names alphabetically.
        """
        if not rules.may_be_ordered(rules.drop_rare(left.types), rules.drop_rare(right.types)):
            reason = _describe_operands(left, right)
            edit = expression_fix_suggestions.correct_comparison(self._make_part(node), node.name, left, right)
            if rules.may_be_ordered(left.types, right.types):
                self._doubt(node, f"fails for all ordinary records, because {reason}", edit)
            else:
                self._report(node, need, FixedResult.ERROR, reason, edit)
            return
        for enum, other in ((left, right), (right, left)):  # the enum can be on either side
            names = next(
                (alternative.names for alternative in enum.types if alternative.kind is str and alternative.names), ()
            )
            if names and other.kinds == {str} and other.syntax.kind == "constant":
                # Suggest the name's position in the enum in place of the name.
                edit = other.replace(str(names.index(other.syntax.value))) if other.syntax.value in names else None
                self._doubt(node, "compares alphabetically, and not by the order of the enum's names", edit)

    def _check_membership(self, node: Syntax, need: _Need, item: TypedPart, among: TypedPart) -> None:
        """Report mistakes in ``item in among``, where ``among`` has to be a map or a list that can contain the item."""
        whole = self._make_part(node)
        if among.kinds.isdisjoint({list, dict, object}):
            edit = whole.replace(f"{among.text}.contains({item.text})") if among.kinds == {str} else None
            self._report(node, need, FixedResult.ERROR, f"{_describe_operands(among)}, not a list or a map", edit)
        elif among.kinds == {dict}:
            self._look_up(node, need, FixedResult.FALSE, among, item, follows_dot=False)
        elif among.syntax.kind == "list" and all(part.kind == "constant" for part in among.syntax.parts):
            if item.syntax.kind != "constant":
                self._check_listed_constants(whole, need, item, among.syntax.parts)
        else:
            self._check_item_type(whole, need, item, among)

    def _check_listed_constants(
        self, whole: TypedPart, need: _Need, item: TypedPart, members: Sequence[Syntax]
    ) -> None:
        """Report each constant of a list that ``item`` can never be equal to."""
        for member in members:
            entry = self._make_part(member, rules.make_constant_type(member.value))
            if member.value is not None and not rules.may_be_equal(item.types, entry.types):
                edit = expression_fix_suggestions.correct_comparison(whole, "in", item, entry)
                self._report(member, need, FixedResult.UNMATCHED, _describe_operands(item, entry), edit)

    def _check_item_type(self, whole: TypedPart, need: _Need, item: TypedPart, among: TypedPart) -> None:
        """Report if ``item`` can't be equal to any member of a collection."""
        members = _find_members(among.types)
        if rules.may_be_equal(item.types, members):
            return
        each = TypedPart(among.syntax, f"each item of {among.text}", members)
        edit = None
        if item.syntax.kind == "constant":
            edit = expression_fix_suggestions.correct_comparison(whole, "in", each, item)
        self._report(whole.syntax, need, FixedResult.FALSE, _describe_operands(each, item), edit)


def _unwrap_optional(part: TypedPart) -> Types:
    """The types of a part, or of its content if it is an optional."""
    if part.kinds == {CelOptional}:
        return unite(alternative.find_part(None) for alternative in part.types)
    return part.types


def _read_constant_name(key: TypedPart) -> str | None:
    """The string that a key consists of, or None if the key is computed or has another type."""
    if key.syntax.kind == "constant" and isinstance(key.syntax.value, str):
        return key.syntax.value
    return None


def _filter_by_key(containers: Sequence[ValueType], key: TypedPart) -> Types:
    """The maps and lists whose keys may have the type of ``key``."""
    return tuple(container for container in containers if rules.may_be_equal(key.types, _get_key_types(container)))


def _unite_entries(containers: Types, name: str | None) -> Types:
    """The types of the entry ``name`` in the maps, or of any entry if it is None, and of the items in the lists."""
    return unite(container.find_part(name if container.kind is dict else None) for container in containers)


def _list_declared_fields(containers: Types) -> list[str]:
    return list(dict.fromkeys(field for container in containers for field in container.fields))


def _explain_wrong_key(parent: TypedPart, within: Types, containers: Sequence[ValueType], name: str | None) -> str:
    """Explain why none of the types ``within`` has such a key. ``containers`` are the maps and lists among them."""
    why = f"{parent.text} is {rules.describe_types(within)}"
    if name is not None and any(container.kind is list for container in containers):
        return f"{why}: test its items, as in {parent.text}.exists(item, has(item.{name}))"
    if containers:
        return f"{why}, and each of its keys is {rules.describe_kinds(_get_key_types(containers[0]))}"
    return why


def _get_key_types(container: ValueType) -> Types:
    return INT if container.kind is list else (ValueType(kind=container.key_kind),)


def _find_members(types: Types) -> Types:
    """Return the types that a macro or ``in`` iterates over: the items of a list, and the keys of a map."""
    members = (
        alternative.find_part(None) if alternative.kind in (list, object) else _get_key_types(alternative)
        for alternative in types
        if alternative.kind in (list, dict, object)
    )
    return unite(members) or ANY


def _list(fields: Sequence[str]) -> str:
    return rules.list_names(fields) or "none"


def _describe_operands(*operands: TypedPart) -> str:
    """Describe operands, as in "value.id is a string, and 17 is a number". Omit a constant whose type is right."""
    varying = [operand for operand in operands if operand.syntax.kind != "constant"]
    constants = [operand for operand in operands if operand.syntax.kind == "constant"]
    comparable_kinds = _find_comparable_kinds(varying)
    wrong_constants = [constant for constant in constants if constant.kinds.isdisjoint(comparable_kinds)]

    clauses = [f"{operand.text} is {rules.describe_types(operand.types)}" for operand in varying]
    clauses += [f"{constant.text} is {rules.describe_kinds(constant.types)}" for constant in wrong_constants]
    if bytes in comparable_kinds:
        hints = (expression_fix_suggestions.describe_base64(operand.syntax.value) for operand in operands)
        clauses += filter(None, hints)
    description = ", and ".join(clauses)

    kinds_of_operands = {frozenset(operand.kinds - {float}) for operand in varying}
    mixes_number_and_time = kinds_of_operands == {frozenset({int}), frozenset({datetime})}
    if mixes_number_and_time:
        description += _TIME_AS_NUMBER
    return description


def _find_comparable_kinds(operands: Sequence[TypedPart]) -> set[type]:
    """The kinds of constants that can be compared with any of these operands."""
    kinds = {kind for operand in operands for kind in operand.kinds}
    if kinds & {int, float}:
        kinds |= {int, float}
    has_enum = any(alternative.names for operand in operands for alternative in operand.types)
    if has_enum:
        kinds |= {int, str}
    return kinds
