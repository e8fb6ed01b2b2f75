"""The ways to change a piece of code: all of mutmut's, and a few more that are typical mistakes in a guard."""

from collections.abc import Iterator
from typing import Final

import libcst as cst
from mutmut.mutation.mutators import OPERATORS_TYPE, mutation_operators

TYPE_CHECKED_KINDS: Final = frozenset({"argument.removal", "assignment", "lambda"})
"""These kinds drop a value or replace it with None, which mostly just crashes. They count only if mypy accepts them."""

_OPPOSITES: Final = {"any": "all", "all": "any", "min": "max", "max": "min"}


def _force_condition(node: cst.If | cst.CompIf) -> Iterator[cst.CSTNode]:
    """Make a condition false or true, but still evaluate it, as mutmut does for conditional expressions."""
    test = node.test.with_changes(lpar=[cst.LeftParen()], rpar=[cst.RightParen()])
    yield node.with_changes(test=cst.BooleanOperation(test, cst.And(), cst.Name("False")))
    yield node.with_changes(test=cst.BooleanOperation(test, cst.Or(), cst.Name("True")))


def _remove_call(node: cst.Expr) -> Iterator[cst.CSTNode]:
    if isinstance(node.value, cst.Call | cst.Await):
        yield cst.Pass()


def _remove_raise(_: cst.Raise) -> Iterator[cst.CSTNode]:
    yield cst.Pass()


def _call_opposite(node: cst.Call) -> Iterator[cst.CSTNode]:
    if isinstance(node.func, cst.Name) and node.func.value in _OPPOSITES:
        yield node.with_changes(func=cst.Name(_OPPOSITES[node.func.value]))


_OPERATORS: Final[OPERATORS_TYPE] = [
    *mutation_operators,
    (cst.If, "condition", _force_condition),
    (cst.CompIf, "condition", _force_condition),
    (cst.Expr, "statement.removal", _remove_call),
    (cst.Raise, "statement.removal", _remove_raise),
    (cst.Call, "opposite", _call_opposite),
]


def mutate_node(node: cst.CSTNode) -> Iterator[tuple[str, cst.CSTNode]]:
    """Each replacement for the node, with the kind of the mutation."""
    for node_type, kind, operator in _OPERATORS:
        if isinstance(node, node_type):
            for replacement in operator(node):
                yield kind, replacement
