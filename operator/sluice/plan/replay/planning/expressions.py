"""Users' expressions for selecting records: CEL (https://cel.dev), as in Kubernetes, and regular expressions."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

VARIABLES: Final = ("value", "key", "headers", "timestamp", "offset", "partition", "schemaId", "schemaVersion")
_COMPREHENSION: Final = re.compile(r"\.\s*(?:all|exists|exists_one|map|filter)\s*\(\s*(\w+)\s*,")
_WHERE: Final = re.compile(r"<input>:(\d+):(\d+): (.*?)(?:\n|$)")
_UNDEFINED: Final = re.compile(r"Undefined variable or function: '(\w+)'")


class NotEvaluatedError(Exception):
    """A CEL expression can't be evaluated for a record. The message reveals nothing of the record's content."""


@dataclass(frozen=True, slots=True)
class Expression:
    """A compiled CEL expression: the variables that it uses, and a function that evaluates it for their values."""

    names: frozenset[str]
    evaluate: Callable[[dict[str, Any]], Any]


def compile_cel(text: str) -> Expression:
    """Compile a CEL expression that selects records. Raises as `compile_cel_value`."""
    expression = compile_cel_value(text)

    def evaluate(of: dict[str, Any]) -> bool:
        if not isinstance(result := expression.evaluate(of), bool):
            raise NotEvaluatedError(f"its result is {type(result).__name__}, not true or false")
        return result

    return Expression(expression.names, evaluate)


def compile_cel_value(text: str) -> Expression:
    """Compile a CEL expression about a record, with a result of any type.

    Raises:
        ValueError: the text isn't valid CEL, or uses an unknown variable; the message says where.
    """
    # Imported here, since few replays need it. It evaluates 16,000 records a second, cel-python 1,200.
    import cel

    try:
        program = cel.compile(text)
    except ValueError as error:
        result = _WHERE.search(str(error))
        raise ValueError(f"line {result[1]}, column {result[2]}: {result[3]}" if result else str(error)) from None
    names = set(program.variables()) - set(_COMPREHENSION.findall(text))
    if unknown := sorted(names - set(VARIABLES)):
        raise ValueError(f"{', '.join(unknown)} doesn't exist here: the expression can use {', '.join(VARIABLES)}")
    execute = program.execute

    def evaluate(of: dict[str, Any]) -> Any:
        try:
            return execute(of)
        except KeyError as error:
            # A name that isn't in the expression comes from the record, and must not be revealed.
            name = str(error.args[0]) if error.args else ""
            raise NotEvaluatedError(f"{name} is missing" if name and name in text else "a key is missing") from None
        except (ArithmeticError, TypeError, ValueError, IndexError) as error:
            raise NotEvaluatedError(f"it can't be evaluated ({type(error).__name__})") from None
        except RuntimeError as error:
            function = _UNDEFINED.match(str(error))
            message = f"{function[1]} can't be applied to a value of this type" if function else "it can't be evaluated"
            raise NotEvaluatedError(message) from None

    return Expression(frozenset(names), evaluate)


def compile_regex(expression: str) -> Callable[[bytes], bool]:
    """Compile an RE2 expression into a function that tells whether it is found in UTF-8 bytes.

    RE2 doesn't backtrack, so no key or value can make a worker hang.

    Raises:
        ValueError: the expression is invalid or too large; the message says why.
    """
    import re2  # here, since few replays need it

    options = re2.Options()
    options.log_errors = False
    try:
        search = re2.compile(expression, options).search
    except re2.error as error:
        reason = error.args[0]
        raise ValueError(reason.decode(errors="replace") if isinstance(reason, bytes) else str(reason)) from None
    return lambda text: search(text) is not None
