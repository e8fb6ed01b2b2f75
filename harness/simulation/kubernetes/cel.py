"""Kubernetes' CEL, translated to Python once for each expression.

The library that replays use lacks Kubernetes' functions for strings, lists and quantities, and its unordered lists.
Types aren't checked and costs aren't counted: the tests of the CRDs leave that to a real API server.
"""

import ast
import re
from datetime import datetime, timedelta
from decimal import Decimal
from functools import lru_cache

import re2

VARIABLES = ("self", "oldSelf", "object", "oldObject", "request", "namespaceObject", "variables")
ERRORS = (LookupError, TypeError, ValueError, ArithmeticError, AttributeError)
"""Exceptions of an expression that can't be evaluated for its values."""

_TOKEN = re.compile(
    r"""\s*(r'[^']*'|r"[^"]*"|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\d+\.\d+|\w+|&&|\|\||[=!<>]=|\.\?|\[\?|\S)"""
)
_LEVELS = (("==", "!=", "<", "<=", ">", ">=", "in"), ("+", "-"), ("*", "/", "%"))
_CONSTANTS = {"true": "True", "false": "False", "null": "None", "double": "float", "string": "str", "map": "dict"}
_CONSTANTS |= {name: name for name in ("int", "bool", "list")}
_ESCAPES = {"underscores": "__", "dot": ".", "dash": "-", "slash": "/"}
_MACROS = {
    "all": "decide(False, lambda {0}: {1}, {2})",
    "exists": "decide(True, lambda {0}: {1}, {2})",
    "exists_one": "([{1} for {0} in {2}].count(True) == 1)",
    "filter": "[{0} for {0} in {2} if {1}]",
    "map": "[{1} for {0} in {2}]",
}
_SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": Decimal("1e-3"), "us": Decimal("1e-6"), "ns": Decimal("1e-9")}
_SPAN = r"(\d+\.?\d*|\.\d+)(h|ms|m|s|us|ns)"
_QUANTITY = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+))(?:([KMGTPE])i|([numkMGTPE])|[eE]([+-]?\d+))?")
_ABSENT = object()


class UnorderedList(list):
    """A list of the type ``set`` or ``map``: its order doesn't count in comparisons."""

    def __eq__(self, other):
        return isinstance(other, list) and len(self) == len(other) and all(item in other for item in self)

    def __ne__(self, other):
        return not self == other


@lru_cache(maxsize=4096)
def compile_expression(text):
    """A function that takes ``VARIABLES`` by name. Raises NotImplementedError for what isn't translated."""
    parser = _Parser(text)
    source = parser.read_expression()
    parser.expect("")
    return eval(f"lambda {', '.join(f'v_{name}=None' for name in VARIABLES)}: {source}", _RUNTIME)  # noqa: S307


@lru_cache(maxsize=16384)
def matches(text, pattern):
    """Whether RE2 finds the pattern in the text."""
    return _compile_pattern(pattern).search(text) is not None


_compile_pattern = lru_cache(maxsize=None)(re2.compile)


class _Parser:
    def __init__(self, text):
        self._text = text
        self._tokens = ["", *reversed(_TOKEN.findall(text))]
        self._names = list(VARIABLES)

    def expect(self, token):
        if not self._take(token):
            self._refuse(self._tokens[-1])

    def read_expression(self):
        condition = self._read_chain("||", True, lambda: self._read_chain("&&", False, self._read_binary))
        if not self._take("?"):
            return condition
        then = self.read_expression()
        self.expect(":")
        return f"({then} if {condition} else {self.read_expression()})"

    def _refuse(self, token):
        raise NotImplementedError(f"the double's CEL doesn't know {token!r} in: {self._text}")

    def _take(self, *tokens):
        return self._tokens[-1] in tokens and (self._tokens.pop() or True)

    def _read_chain(self, operator, decisive, read):
        parts = [read()]
        while self._take(operator):
            parts.append(read())
        if len(parts) == 1:
            return parts[0]
        return f"decide({decisive}, call, ({', '.join(f'lambda: {part}' for part in parts)}))"

    def _read_binary(self, level=0):
        if level == len(_LEVELS):
            return self._read_unary()
        left = self._read_binary(level + 1)
        while operator := self._take(*_LEVELS[level]):
            right = self._read_binary(level + 1)
            function = {"/": "divide", "%": "remainder"}.get(operator)
            left = f"{function}({left}, {right})" if function else f"({left} {operator} {right})"
        return left

    def _read_unary(self):
        if operator := self._take("!", "-"):
            return f"({'not ' if operator == '!' else '-'}{self._read_unary()})"
        value, optional = self._read_primary(), False
        while operator := self._take(".", ".?", "[", "[?"):
            if operator[0] == "[":
                key = self.read_expression()
                self.expect("]")
            else:
                name = self._tokens.pop()
                if self._take("("):
                    value, optional = self._read_method(value, name), False
                    continue
                key = repr(re.sub(r"__([a-z]+)__", lambda found: _ESCAPES.get(found[1], found[1]), name))
            optional = optional or operator.endswith("?")
            value = f"select({value}, {key})" if optional else f"{value}[{key}]"
        return value

    def _read_method(self, value, name):
        if name not in _MACROS:
            return self._write_call(name, [value, *self._read_list(")")])
        self._names.append(self._tokens.pop())
        self.expect(",")
        body = self.read_expression()
        self.expect(")")
        return _MACROS[name].format(f"v_{self._names.pop()}", body, value)

    def _read_primary(self):
        token = self._tokens.pop()
        if token == "(":
            inner = self.read_expression()
            self.expect(")")
            return inner
        if token == "[":
            return f"[{', '.join(self._read_list(']'))}]"
        if token == "{":
            return self._read_map()
        if token[:1].isdigit() or token.endswith(("'", '"')):
            return repr(ast.literal_eval(token))
        if self._take("("):
            arguments = self._read_list(")")
            if token == "has":
                owner, _, key = arguments[0].rpartition("[")
                return f"({key[:-1]} in dict.keys({owner}))"
            return self._write_call(token, arguments)
        if token in self._names:
            return f"v_{token}"
        return _CONSTANTS.get(token) or self._refuse(token)

    def _read_list(self, end):
        items = []
        while not self._take(end):
            items.append(self.read_expression())
            self._take(",")
        return items

    def _read_map(self):
        items = []
        while not self._take("}"):
            key = self.read_expression()
            self.expect(":")
            items.append(f"{key}: {self.read_expression()}")
            self._take(",")
        return f"{{{', '.join(items)}}}"

    def _write_call(self, name, arguments):
        return f"f_{name}({', '.join(arguments)})" if name in _FUNCTIONS else self._refuse(name)


def _decide(decisive, evaluate, items):
    """``||`` and ``exists``, or ``&&`` and ``all``: a decisive value wins over an error, wherever that is."""
    failure = None
    for item in items:
        try:
            if evaluate(item) is decisive:
                return decisive
        except ERRORS as error:
            failure = error
    if failure is not None:
        raise failure
    return not decisive


def _select(value, key):
    if isinstance(value, list):
        return value[key] if 0 <= key < len(value) else _ABSENT
    return value if value is _ABSENT else value.get(key, _ABSENT)


def _divide(left, right):
    return int(Decimal(left) // right) if isinstance(left, int) else left / right


def _substring(text, start, end=None):
    end = len(text) if end is None else end
    if not 0 <= start <= end <= len(text):
        raise IndexError(f"index out of range: {start}")
    return text[start:end]


def _to_int(value):
    if (isinstance(value, str) and not re.fullmatch(r"[+-]?[0-9]+", value)) or abs(int(value)) >= 2**63:
        raise ValueError("type conversion error to 'int'")
    return int(value)


def _to_duration(text):
    if not re.fullmatch(rf"[+-]?(0|({_SPAN})+)", text):
        raise ValueError("type conversion error from 'string' to 'google.protobuf.Duration'")
    seconds = sum(Decimal(number) * _SECONDS[unit] for number, unit in re.findall(_SPAN, text))
    if seconds * 10**9 >= 2**63:
        raise OverflowError("type conversion error from 'string' to 'google.protobuf.Duration'")
    return timedelta(microseconds=int(seconds * 10**6)) * (-1 if text[0] == "-" else 1)


def _to_quantity(text):
    number, binary, decimal, exponent = _QUANTITY.fullmatch(text).groups()
    if binary:
        return Decimal(number) * 1024 ** ("KMGTPE".index(binary) + 1)
    return Decimal(number).scaleb(3 * ("num kMGTPE".index(decimal) - 3) if decimal else int(exponent or 0))


_FUNCTIONS = {
    "size": len,
    "type": type,
    "dyn": lambda value: value,
    "int": _to_int,
    "double": float,
    "string": lambda value: str(value).lower() if isinstance(value, bool) else str(value),
    "timestamp": lambda value: value if isinstance(value, datetime) else datetime.fromisoformat(value),
    "duration": _to_duration,
    "getMilliseconds": lambda span: span // timedelta(milliseconds=1),
    "getSeconds": lambda span: span // timedelta(seconds=1),
    "matches": matches,
    "contains": str.__contains__,
    "startsWith": str.startswith,
    "endsWith": str.endswith,
    "indexOf": str.find,
    "lowerAscii": str.lower,
    "trim": str.strip,
    "split": str.split,
    "replace": str.replace,
    "format": lambda text, values: text % tuple(values),
    "substring": _substring,
    "join": lambda items, between="": between.join(items),
    "sum": sum,
    "min": min,
    "max": max,
    "orValue": lambda value, otherwise: otherwise if value is _ABSENT else value,
    "hasValue": lambda value: value is not _ABSENT,
    "isQuantity": lambda text: _QUANTITY.fullmatch(text) is not None,
    "quantity": _to_quantity,
    "isGreaterThan": lambda left, right: left > right,
    "isLessThan": lambda left, right: left < right,
    "compareTo": lambda left, right: (left > right) - (left < right),
}
_RUNTIME = {
    "decide": _decide,
    "call": lambda function: function(),
    "select": _select,
    "divide": _divide,
    "remainder": lambda left, right: left - right * _divide(left, right),
    **{f"f_{name}": function for name, function in _FUNCTIONS.items()},
}
