"""Find parts of an expression that have the right types, but probably don't do what their author expects.

For example, ``int(value.price * 100)`` is 1998 for a price of 19.99, because doubles aren't exact. Such a part can be
intended, so it only leads to a warning.
"""

import re
from collections.abc import Callable, Iterator
from typing import Final

from sluice.cel.expression_fix_suggestions import TextEdit, TypedPart
from sluice.cel.syntax import Syntax
from sluice.schema.time_units import NANOS_IN

_ARITHMETIC: Final = ("+", "-", "*", "/")
_ORDERS: Final = ("<", "<=", ">", ">=")
_TIME_WITH_ZONE: Final = re.compile(
    r"[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]+)?(Z|[+-][0-9:]{5})"
)
_SECOND: Final = 10**9
"""In nanoseconds."""
_INEXACT: Final = "doubles aren't exact, so 19.99 * 100 is just below 1999"

PartOf = Callable[[Syntax], TypedPart]
"""Gives the text and the types of a part of the expression."""
Doubt = tuple[str, TextEdit | None]
"""The rest of a sentence that begins with the part's text, and a correction."""


def find_doubts(node: Syntax, part_of: PartOf, *, is_migration: bool) -> Iterator[Doubt]:
    """Yield the reasons why this node may mislead. The caller visits the nodes below it."""
    if node.kind == "call" and node.name in ("int", "uint") and len(node.parts) == 1:
        yield from _find_in_truncation(node.parts[0], part_of)
    elif node[:2] == ("call", "timestamp") and len(node.parts) == 1 and not is_migration:  # a migration uses the unit
        yield from _find_in_timestamp(part_of(node.parts[0]))
    elif node.kind == "operator" and node.name in ("==", "!=", *_ORDERS):
        left, right = map(part_of, node.parts)
        for operand, other in ((left, right), (right, left)):
            yield from _find_in_comparison(part_of(node), operand, other, part_of)


def _find_in_truncation(number: Syntax, part_of: PartOf) -> Iterator[Doubt]:
    """Doubt ``int(a * b)`` if a factor may have a fraction."""
    is_product = number.kind == "operator" and number.name == "*"
    if is_product and not _list_operand_kinds(number, part_of).isdisjoint({float, object}):
        product = part_of(number)
        yield f"cuts off the fraction, and can be 1 too low: {_INEXACT}", product.replace(_add_half(product.text))


def _find_in_timestamp(count: TypedPart) -> Iterator[Doubt]:
    """Doubt ``timestamp(count)`` if the schema gives the number a unit."""
    for unit in {alternative.unit for alternative in count.types if alternative.unit}:
        nanos = NANOS_IN[unit]
        to_seconds = f"* {nanos // _SECOND}" if nanos > _SECOND else f"/ {_SECOND // nanos}"
        edit = count.replace(f"{count.text} {to_seconds}")
        yield f"interprets the number as seconds, but the schema specifies {unit}", edit


def _find_in_comparison(whole: TypedPart, operand: TypedPart, other: TypedPart, part_of: PartOf) -> Iterator[Doubt]:
    """Yield warnings about one ``operand`` of the comparison ``whole``: inexact arithmetic, or times ordered
    as text.
    """
    sign = whole.syntax.name
    node = operand.syntax
    if node.kind == "operator" and node.name in _ARITHMETIC:
        yield from _find_in_compared_result(sign, operand, other, part_of)
        return
    may_be_text_field = node.kind == "lookup" and operand.kinds <= {str, object}
    if sign in _ORDERS and may_be_text_field and _is_time_as_text(other.syntax):
        first, second = (part_of(part).text for part in whole.syntax.parts)
        edit = whole.replace(f"timestamp({first}) {sign} timestamp({second})", is_comparison=True)
        why = (
            "compares text, which gives wrong results for times in a different time zone or with a different precision"
        )
        yield why, edit


def _find_in_compared_result(sign: str, result: TypedPart, other: TypedPart, part_of: PartOf) -> Iterator[Doubt]:
    """Doubt a comparison with the result of a calculation, if that result is inexact or has lost its fraction."""
    node = result.syntax
    kinds = _list_operand_kinds(node, part_of)
    other_kinds = _list_operand_kinds(other.syntax, part_of)
    if node.name != "/" and sign not in _ORDERS and float in kinds:
        edit = result.replace(f"int({_add_half(result.text)})") if other_kinds == {int} else None
        yield f"can treat equal amounts as different: {_INEXACT}", edit
    elif node.name == "/" and _is_whole(node, part_of) and float in other_kinds:
        divisor = part_of(node.parts[1])
        edit = divisor.replace(f"{divisor.text}.0") if divisor.text.isdigit() else divisor.wrap("double")
        yield "divides whole numbers, which drops the fraction: 1999 / 100 is 19", edit


def _is_time_as_text(node: Syntax) -> bool:
    return node.kind == "constant" and isinstance(node.value, str) and bool(_TIME_WITH_ZONE.fullmatch(node.value))


def _add_half(number: str) -> str:
    """Return an expression that ``int()`` turns into the nearest integer. CEL has no function for rounding."""
    return f"{number} + ({number} < 0.0 ? -0.5 : 0.5)"


def _list_operands(node: Syntax) -> list[Syntax]:
    if (node.kind == "operator" and node.name in _ARITHMETIC) or node[:2] == ("call", "-"):
        return [operand for part in node.parts for operand in _list_operands(part)]
    return [node]


def _list_operand_kinds(node: Syntax, part_of: PartOf) -> set[type]:
    """The kinds of the values that go into arithmetic. A constant such as 100.0 counts as a whole number."""
    kinds: set[type] = set()
    for operand in _list_operands(node):
        is_whole = operand.kind == "constant" and isinstance(operand.value, float) and operand.value.is_integer()
        kinds |= {int} if is_whole else part_of(operand).kinds
    return kinds


def _is_whole(node: Syntax, part_of: PartOf) -> bool:
    return all(part_of(operand).kinds == {int} for operand in _list_operands(node))
