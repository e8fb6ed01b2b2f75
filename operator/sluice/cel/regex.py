"""Users' regular expressions."""

from collections.abc import Callable


def compile_regex(expression: str) -> Callable[[bytes], bool]:
    """Compile an RE2 expression into a function that returns whether it is found in UTF-8 bytes.

    RE2 doesn't backtrack, so no key or value can make a worker hang.

    Raises:
        ValueError: the expression is invalid or too large; the message says why.
    """
    import re2  # imported late, because few replays need it

    options = re2.Options()
    options.log_errors = False
    try:
        search = re2.compile(expression, options).search
    except re2.error as error:
        reason = error.args[0]
        raise ValueError(reason.decode(errors="replace") if isinstance(reason, bytes) else str(reason)) from None
    return lambda text: search(text) is not None
