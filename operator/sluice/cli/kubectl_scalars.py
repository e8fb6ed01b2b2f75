"""The values that kubectl gives to YAML's scalars. It follows YAML 1.1 in part, and converts the result to JSON."""

import math
import re
import struct
from base64 import b64decode
from decimal import Decimal
from typing import Any, Final

TAG_PREFIX: Final = "tag:yaml.org,2002:"
_WORDS: Final[dict[str, Any]] = {
    spelling: value
    for value, words in ((True, ("y", "yes", "true", "on")), (False, ("n", "no", "false", "off")), (None, ("null",)))
    for word in words
    for spelling in (word, word.title(), word.upper())
} | {"": None, "~": None, ".nan": math.nan, ".NaN": math.nan, ".NAN": math.nan}
_WORDS.update({sign + word: float(f"{sign}inf") for sign in ("", "+", "-") for word in (".inf", ".Inf", ".INF")})
_INTEGER: Final = re.compile(r"[-+]?(?:0[xX][0-9a-fA-F]+|0[oO][0-7]+|0[bB][01]+|(0[0-7]*)|[1-9][0-9]{0,19})")
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_FRACTION: Final = re.compile(r"\.[0-9]+(_[0-9]+)*([eE][-+]?[0-9]+(_[0-9]+)*)?")
_TIME: Final = r"\d\d?:\d\d?:\d\d?(\.\d+)?"
_TIMESTAMP: Final = re.compile(rf"\d{{4}}-\d\d?-\d\d?([Tt]{_TIME}(Z|[-+]\d\d:\d\d)| {_TIME})?")
_TYPES_OF_TAGS: Final = {"bool": (bool,), "int": (int,), "float": (int, float), "null": (type(None),)}
_INT64: Final = range(-(2**63), 2**63)


def resolve_scalar(text: str, tag: str | None, *, is_plain: bool) -> Any:
    """The value of a scalar. Dates and ``1:30`` are text. Raises ValueError if it doesn't fit its tag."""
    if tag is None:
        return _resolve_plain(text) if is_plain else text
    name = tag.removeprefix(TAG_PREFIX)
    if name == "binary":
        try:
            return b64decode(text.replace("\n", ""), validate=True).decode(errors="replace")
        except ValueError:
            raise ValueError("a value with !!binary has to be Base64") from None
    if name == "timestamp" and not _TIMESTAMP.fullmatch(text):
        raise ValueError(f"{text!r} isn't a value of !!{name}")
    if name not in _TYPES_OF_TAGS:
        return text
    if type(value := _resolve_plain(text)) not in _TYPES_OF_TAGS[name]:
        raise ValueError(f"{text!r} isn't a value of !!{name}")
    return float(value) if name == "float" else value


def _resolve_plain(text: str) -> Any:
    """Return the value of an unquoted scalar as kubectl reads it: a boolean, null, a number, or else the text.

    Underscores in numbers are ignored, and a leading 0 means octal. An integer has to fit in 64 bits.
    """
    if text in _WORDS:
        return _WORDS[text]
    digits = text.replace("_", "")
    if text[0] not in "+-0123456789" and not _FRACTION.fullmatch(text):
        return text
    if found := _INTEGER.fullmatch(digits):
        number = int(digits, 8 if found[1] else 0)
        if number in _INT64 or (digits[0] not in "+-" and number < 2**64):
            return number
    if re.fullmatch(r"0b[-+][01]{1,63}", digits):
        return int(digits[2:], 2)
    return float(digits) if _FLOAT.fullmatch(digits) and math.isfinite(float(digits)) else text


def convert_number(value: Any) -> Any:
    """A value as kubectl sends it: whole numbers of 64 bits are integers, however they are written, and others not."""
    if type(value) not in (int, float):
        return value
    exact = Decimal(repr(value))  # a float goes through its shortest text
    return int(exact) if exact.is_finite() and exact == int(exact) and int(exact) in _INT64 else float(value)


def convert_key(key: Any) -> str | None:
    """The text that a mapping's key has in JSON: ``on`` becomes ``true``. None if kubectl can't convert it."""
    if isinstance(key, bool):
        return str(key).lower()
    if isinstance(key, str) or (isinstance(key, int) and key in _INT64):
        return str(key)
    return _format_float_key(key) if isinstance(key, float) else None


def _format_float_key(key: float) -> str:
    """The shortest text for a number of single precision, in Go's notation."""

    def narrow(number: float) -> float:
        try:
            return float(struct.unpack("<f", struct.pack("<f", number))[0])
        except OverflowError:
            return number * math.inf

    single = narrow(key)
    if not math.isfinite(single):
        return {"inf": ".inf", "-inf": "-.inf", "nan": ".nan"}[str(single)]
    candidates = (f"{single:.{digits}e}" for digits in range(9))
    shortest = next(text for text in candidates if narrow(float(text)) == single)
    exponent = int(shortest.partition("e")[2])
    if -4 <= exponent < 6:  # Go writes these numbers without an exponent
        return repr(float(shortest)).removesuffix(".0")
    return shortest
