"""Keep a migration from silently losing the remainder of an integer division.

In CEL, ``1999 / 100`` is 19. A user who writes ``value.cents / 100`` into a decimal field almost certainly expects
19.99, and the migration would write wrong prices. But the same division is correct for an integer field, so it can't be
rejected in general.

So in a migration, a division that drops a remainder returns a `TruncatedQuotient`, which is an int with a mark. The
encoders reject a marked value for a field that can hold a fraction. Arithmetic passes the mark on, and fails if the
result would be a double. ``int()`` removes the mark, as does every function that isn't listed here, so
``int(value.cents / 100)`` is how a user confirms the rounding.
"""

from collections.abc import Callable
from typing import Any, Final

from sluice.cel.operations import EXACT_FUNCTIONS, FUNCTIONS, OPERATORS, NotEvaluatedError, Scope
from sluice.schema.format_interface import DIVISION_ADVICE, TruncatedQuotient


def _pass_mark(result: Any) -> TruncatedQuotient:
    if not isinstance(result, int):
        raise NotEvaluatedError(DIVISION_ADVICE)
    return TruncatedQuotient(result)


def _mark_results(sign: str) -> Callable[..., Any]:
    compute = OPERATORS[sign]

    def apply(scope: Scope, a: Any, b: Any, _: str = "") -> Any:
        result = compute(scope, a, b)
        is_marked = type(a) is TruncatedQuotient or type(b) is TruncatedQuotient
        return _pass_mark(result) if is_marked or (sign == "/" and isinstance(result, int) and a % b) else result

    return apply


def _sum(items: list[Any]) -> Any:
    total = FUNCTIONS["sum"][list,](items)
    return _pass_mark(total) if TruncatedQuotient in map(type, items) else total


MIGRATION_OPERATORS: Final = OPERATORS | {sign: _mark_results(sign) for sign in "+-*/"}
MIGRATION_FUNCTIONS: Final[dict[str, dict[tuple[type, ...], Callable[..., Any]]]] = (
    FUNCTIONS
    | EXACT_FUNCTIONS
    | {
        "-": FUNCTIONS["-"] | {(TruncatedQuotient,): lambda a: _pass_mark(FUNCTIONS["-"][int,](a))},
        "double": FUNCTIONS["double"] | {(TruncatedQuotient,): lambda a: _pass_mark(float(a))},
        "sum": {(list,): _sum},
    }
)
