"""Users' expressions about records, in CEL (https://cel.dev)."""

from __future__ import annotations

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
    """A compiled CEL expression: the variables that it uses, and a function that evaluates it for their values.

    The function raises NotEvaluatedError or TooCostlyError. ``mistake`` names a call that fails whenever it is reached.
    """

    names: frozenset[str]
    evaluate: Callable[[dict[str, Any]], Any]
    mistake: str | None


def compile_cel(text: str) -> Expression:
    """Compile a CEL expression that selects records. Raises as `compile_cel_value`, but not for a ``mistake``."""
    return _compile(text, _check_result)


def compile_cel_value(text: str) -> Expression:
    """Compile a CEL expression about a record, with a result of any type.

    Raises:
        ValueError: the text isn't valid CEL, or uses an unknown variable or function; the message says where.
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
            raise NotEvaluatedError("it or the value is nested too deeply") from None

    return Expression(frozenset(parser.names), evaluate, next(map(str, parser.mistakes), None))
