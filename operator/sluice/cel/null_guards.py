"""Find tests for a field's presence that let null through, as in ``has(value.coupon) && value.coupon != ''``.

``has`` is true for a null field. It guards against null only where the rest would fail (`parser`), and ``==``, ``!=``
and ``in`` never fail. The expression then treats null like a real value, so it only leads to a warning.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from sluice.cel.expression_fix_suggestions import TextEdit
from sluice.cel.misleading_results import PartOf
from sluice.cel.syntax import Syntax

_Path = tuple[object, ...]
_NULL_KINDS: Final = (type(None), object)


class LeakyGuard(NamedTuple):
    """A test for presence that lets null through, with the rest of a sentence about it and a correction."""

    test: Syntax
    message: str
    edit: TextEdit


class _PresenceTest(NamedTuple):
    """``has(a.b)`` or ``'b' in a``, or the negation of either."""

    syntax: Syntax
    field: _Path
    is_negated: bool


def find_leaky_guards(tree: Syntax, part_of: PartOf) -> Iterator[LeakyGuard]:
    """Yield the tests for presence after which a null field gives another result than a missing one."""
    considered = _list_fields_compared_with_null(tree)
    for test, guarded in _find_tests_that_null_passes(tree, part_of):
        field = part_of(next(node for part in guarded for node in part.walk() if _read_path(node) == test.field))
        may_be_null = any(alternative.kind in _NULL_KINDS for alternative in field.types)
        if test.field in considered or not may_be_null:
            continue
        written = part_of(test.syntax)
        if test.is_negated:
            result = "false"
            edit = written.replace(f"{written.text} || {field.text} == null")
        else:
            result = "true"
            edit = written.replace(f"{written.text} && {field.text} != null")
        message = f"is {result} if {field.text} is null, so null is treated like a value, and not like a missing field"
        yield LeakyGuard(test.syntax, message, edit)


def _find_tests_that_null_passes(node: Syntax, part_of: PartOf) -> Iterator[tuple[_PresenceTest, Sequence[Syntax]]]:
    """Yield each such test in and below this node, with the parts that it was meant to guard."""
    parts: Sequence[Syntax] = node.parts
    if node[:2] in (("operator", "&&"), ("operator", "||")):
        parts = _list_operands(node, node.name)
        yield from _find_in_chain(node.name, parts, part_of)
    elif node[:2] == ("operator", "?:"):
        yield from _find_in_choice(node, part_of)
    for part in parts:
        yield from _find_tests_that_null_passes(part, part_of)


def _find_in_chain(
    sign: str, operands: Sequence[Syntax], part_of: PartOf
) -> Iterator[tuple[_PresenceTest, Sequence[Syntax]]]:
    """A missing field decides ``has(…) && …`` and ``!has(…) || …``. Null passes if it decides no other operand."""
    is_conjunction = sign == "&&"
    for test in filter(None, map(_read_presence_test, operands)):
        if test.is_negated == is_conjunction:
            continue
        guarded = [operand for operand in operands if operand is not test.syntax and _uses(operand, test.field)]
        if guarded and all(_evaluate_for_null(part, test.field, part_of) is is_conjunction for part in guarded):
            yield test, guarded


def _find_in_choice(node: Syntax, part_of: PartOf) -> Iterator[tuple[_PresenceTest, Sequence[Syntax]]]:
    """For ``test ? a : b``, yield the presence test if a null field gives another result than a missing field.

    The test is yielded with the branch that is evaluated if the field is present.
    """
    condition, if_true, if_false = node.parts
    test = _read_presence_test(condition)
    if test is None:
        return
    if_present = if_false if test.is_negated else if_true
    if_missing = if_true if test.is_negated else if_false
    if _read_path(if_present) == test.field:
        differs = not _is_null(if_missing)
    else:
        result = _evaluate_for_null(if_present, test.field, part_of)
        differs = result is not None and not (if_missing.kind == "constant" and if_missing.value is result)
    if differs:
        yield test, [if_present]


def _evaluate_for_null(node: Syntax, field: _Path, part_of: PartOf) -> bool | None:
    """The result of a condition if the field is null. None if it fails then, or if the result isn't known."""
    match node.kind, node.name:
        case "operator", "==" | "!=" if field in map(_read_path, node.parts):
            return node.name == "!="
        case "operator", "in" if _read_path(node.parts[0]) == field and part_of(node.parts[1]).kinds == {list}:
            return False
        case "call", "!":
            result = _evaluate_for_null(node.parts[0], field, part_of)
            return None if result is None else not result
        case "macro", "all" | "exists" if not _uses(node.parts[0], field):
            return _evaluate_for_null(node.parts[1], field, part_of)
        case "operator", "&&" | "||":
            results = {_evaluate_for_null(part, field, part_of) for part in node.parts if _uses(part, field)}
            decisive = node.name == "||"  # one true operand decides ||, and one false operand decides &&
            if decisive in results:
                return decisive
            return results.pop() if len(results) == 1 else None
    return None


def _list_fields_compared_with_null(tree: Syntax) -> set[_Path | None]:
    """The fields for which the expression's author has thought of null."""
    fields: set[_Path | None] = set()
    for node in tree.walk():
        if node.kind != "operator" or node.name not in ("==", "!=", "in"):
            continue
        values = node.parts[1].parts if node.name == "in" else node.parts
        if any(map(_is_null, values)):
            fields |= set(map(_read_path, node.parts))
    return fields


def _read_presence_test(node: Syntax) -> _PresenceTest | None:
    is_negated = node[:2] == ("call", "!")
    test = node.parts[0] if is_negated else node
    field = None
    if test[:2] == ("call", "has"):
        field = _read_path(test.parts[0])
    elif test[:2] == ("operator", "in"):
        field = _extend_path(test.parts[1], test.parts[0])
    return None if field is None else _PresenceTest(node, field, is_negated)


def _read_path(node: Syntax) -> _Path | None:
    """The variable and the keys of a field, which are the same for ``a.b`` and ``a['b']``. None for other parts."""
    if node.kind == "variable":
        return (node.name,)
    is_plain_lookup = node.kind == "lookup" and not node.value
    return _extend_path(*node.parts) if is_plain_lookup else None


def _extend_path(parent: Syntax, key: Syntax) -> _Path | None:
    path = _read_path(parent)
    return (*path, key.value) if path is not None and key.kind == "constant" else None


def _uses(node: Syntax, field: _Path) -> bool:
    return any(_read_path(part) == field for part in node.walk())


def _list_operands(node: Syntax, sign: str) -> list[Syntax]:
    """The operands of a chain of ``&&`` or ``||``, including those in parentheses."""
    if node[:2] != ("operator", sign):
        return [node]
    return [operand for part in node.parts for operand in _list_operands(part, sign)]


def _is_null(node: Syntax) -> bool:
    return node.kind == "constant" and node.value is None
