"""Compile a user's CEL expression into a function that evaluates it for one record.

For example::

    expression = compile_cel("value.amount > 100 && key != null")
    expression.names                                             # {"value", "key"}
    expression.evaluate({"value": {"amount": 120}, "key": "a"})  # True

A caller only has to supply the variables in ``names``, so a worker decodes only what the expression uses.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from sluice.cel.operations import (
    MOST_STEPS,
    STEPS_LEFT,
    NotEvaluatedError,
    Scope,
    WrongTypeError,
    export_result,
    name_type,
)
from sluice.cel.parser import CelParser

VARIABLES: Final = (
    "value",
    "valueText",
    "key",
    "headers",
    "keyHex",
    "valueHex",
    "headersHex",
    "timestamp",
    "offset",
    "partition",
    "schemaId",
    "schemaVersion",
)


@dataclass(frozen=True, slots=True)
class Expression:
    """A compiled CEL expression.

    Attributes:
        names: the variables that the expression uses.
        evaluate: takes the values of those variables. Raises NotEvaluatedError or TooCostlyError.
        mistake: describes the first call that can only fail, such as a call of an unknown function.
    """

    names: frozenset[str]
    evaluate: Callable[[dict[str, Any]], Any]
    mistake: str | None


def compile_cel(text: str) -> Expression:
    """Compile a CEL expression that selects records, and whose result has to be true or false.

    Raises ValueError like `compile_cel_value`, except for a ``mistake``. The caller decides about that, because a
    ReplayJob that an earlier release accepted has to keep running.
    """
    return _compile(text, _check_result)


def compile_cel_value(text: str) -> Expression:
    """Compile the CEL expression of a migration, whose result can have any type.

    Raises:
        ValueError: the text isn't valid CEL, or uses an unknown variable or function. The message has the position.
    """
    expression = _compile(text, export_result)
    if expression.mistake:
        raise ValueError(expression.mistake)
    return expression


def _check_result(_: Scope, result: Any) -> bool:
    if type(result) is not bool:
        raise WrongTypeError(f"its result is {name_type(result)}, not true or false")
    return result


def _compile(text: str, finish: Callable[[Scope, Any], Any]) -> Expression:
    """Compile an expression. ``finish`` checks or converts the result of each evaluation.

    With `export_result`, the expression is that of a migration, whose operators fail instead of losing information.
    """
    try:
        parser = CelParser(text, VARIABLES, exactly=finish is export_result)
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    root = parser.root

    def evaluate(of: dict[str, Any]) -> Any:
        scope = {**of, STEPS_LEFT: MOST_STEPS}
        try:
            return finish(scope, root(scope))
        except RecursionError:
            raise NotEvaluatedError("the expression or the value is nested too deeply") from None

    return Expression(frozenset(parser.names), evaluate, next(map(str, parser.mistakes), None))
