"""Parse a CEL expression, and compile it into nested Python functions.

The parser is a recursive descent parser. For each part of the expression it returns a *node*: a function that takes the
scope (a dict of the variables) and returns that part's value. So all decisions about syntax are made once, and
evaluating a record only calls functions. For example, ``value.amount > 100`` becomes roughly::

    variable = lambda scope: scope["value"]
    lookup = lambda scope: variable(scope)["amount"]
    constant = lambda scope: 100
    root = lambda scope: OPERATORS[">"](scope, lookup(scope), constant(scope))

These methods parse the grammar, from the weakest binding to the strongest:

    _parse              condition ? a : b
    _parse_operators    the binary operators, by their precedence in _LEVELS
    _parse_unary        !a and -a, and the suffixes a.field, a[key], a.function(…) and a.macro(x, …)
    _parse_primary      literals, parentheses, lists, maps, variables and function(…)

A function can't be inspected, so the parser keeps what it knows about each node in dicts. The most important is the
node's `Syntax`, which the type check reads. Every new kind of node has to be registered with `_note`.

The ``_make_…`` functions build the nodes. Their inner functions run for every record, so keep them cheap, and call
`spend` for any work that grows with the data. Error messages must not include a record's content.

Three rules of evaluation are easy to miss:

- ``&&``, ``||``, ``all`` and ``exists`` ignore an error in one operand if another one decides the result (`_decide`).
- ``has(value.a) && value.a > 1`` is false if ``a`` is null, although ``has`` alone is true (`_retry_without_nulls`).
- Some mistakes don't stop the parsing, and only fail when they are evaluated (`CelParser.mistakes`).
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from sluice.cel.operations import (
    COLLECTION_STEPS,
    COSTS,
    FUNCTIONS,
    OPERATORS,
    TYPE_NAMES,
    CelOptional,
    CelType,
    MissingFieldError,
    NotEvaluatedError,
    NullUsedError,
    Scope,
    UInt,
    find_key,
    fit_number,
    make_search,
    refuse_types,
    spend,
)
from sluice.cel.regex import compile_regex
from sluice.cel.syntax import Syntax, SyntaxKind
from sluice.cel.truncated_quotients import MIGRATION_FUNCTIONS, MIGRATION_OPERATORS
from sluice.schema.tagged_values import untag

Node = Callable[[Scope], Any]
"""A compiled part of an expression, which returns its value for the variables in the scope."""
_TOKEN: Final = re.compile(
    r"""(?P<skip>\s+|//[^\n]*)
    |(?P<text>(?i:b?r|rb)(?P<q>'{3}|"{3}|['"]).*?(?P=q)|[bB]?(?P<p>'{3}|"{3}|['"])(?:\\.|[^\\])*?(?P=p))
    |(?P<double>\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+)|(?P<int>(?:0x[0-9a-fA-F]+|\d+)[uU]?)
    |(?P<name>[A-Za-z_]\w*)|(?P<sign>[=!<>]=|&&|\|\||.)""",
    re.VERBOSE | re.DOTALL | re.ASCII,
)
"""One token. The first form of ``text`` is a raw string, in which a backslash escapes nothing."""
_ESCAPE: Final = re.compile(r"\\([0-3][0-7]{2}|[xX][0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)", re.DOTALL)
_ESCAPED: Final = dict(zip("abfnrtv\\?\"'`", "\a\b\f\n\r\t\v\\?\"'`", strict=True))
_LEVELS: Final = (("||",), ("&&",), ("==", "!=", "<", "<=", ">", ">=", "in"), ("+", "-"), ("*", "/", "%"))
"""The binary operators, from the lowest precedence to the highest."""
_LEVEL_OF: Final = {sign: level for level, signs in enumerate(_LEVELS) for sign in signs}
_CONSTANTS: Final = {"true": True, "false": False, "null": None} | {name: CelType(name) for name in TYPE_NAMES.values()}
_MEANT: Final = {"=": "==", "and": "&&", "&": "&&", "or": "||", "|": "||"}
_MACROS: Final = ("all", "exists", "exists_one", "existsOne", "map", "filter")
_NULL_IS_ABSENT: Final = "null is absent"
"""This key is in the scope during the second attempt of `_retry_without_nulls`."""
_NULLS_READ: Final = "nulls read"
"""The scope's key for the null fields that lookups have returned, as a set of (id of the map, field name)."""
_ABSENT: Final = object()
_LONGEST_QUOTE: Final = 100
_COMPILE_STEPS: Final = 5000
"""The extra cost of ``matches`` with a computed pattern, which may have to be compiled for every call."""
_OLD_REGEX_SYNTAX: Final = re.compile(r"\\[uUpP<>]|\(\?[a-zA-Z-]*[xuR]|\{[0-9,]{4}")
"""Regular expression syntax that earlier releases supported, and that RE2 may reject.

Such a pattern makes the whole expression invalid. If it only failed for each record, a running replay could continue
with a different selection than it started with.
"""


class CelParser:
    """Parses one expression. Raises ValueError with the line and column if the expression is invalid.

    ``exactly`` selects the operators and functions of migrations, which fail instead of losing information.

    Attributes:
        root: the node that evaluates the whole expression.
        tree: the expression's syntax tree.
        names: the variables that the expression uses.
        mistakes: calls that can only fail, such as calls of an unknown function. They aren't raised, because earlier
            releases accepted them, and ``a || unknown()`` works for every record for which ``a`` is true.
    """

    def __init__(self, text: str, variables: Collection[str], exactly: bool = False) -> None:
        self._exactly = exactly
        self._text, self._variables, self._at = text, variables, 0
        # Each token is (kind, text, position). There are two end tokens, so that looking ahead needs no bounds check.
        matches = (match for match in _TOKEN.finditer(text) if not match["skip"])
        self._tokens = [(match.lastgroup, match[0], match.start()) for match in matches]
        self._tokens += [("end", "", len(text))] * 2
        self._locals: list[str] = []  # the variables of the macros around the current token
        self._constants: dict[Node, Any] = {}  # the value of each constant node
        self._fields: dict[Node, tuple[Node, str]] = {}  # for each node `a.b`, the node `a` and "b"; `has` needs both
        self._syntax: dict[Node, Syntax] = {}
        self._last_has = -1  # the token number of the latest `has`, which shows whether a part contains one
        self.names: set[str] = set()
        self.mistakes: list[ValueError] = []
        self.root = self._parse()
        self.tree = self._syntax[self.root]
        self._expect("")

    def _note(
        self, node: Node, first: int, kind: SyntaxKind, name: str = "", parts: Sequence[Node] = (), value: Any = None
    ) -> Node:
        """Record the syntax of a node that extends from the token number ``first`` to the last token taken."""
        _, last, at = self._tokens[self._at - 1]
        inner = tuple(self._syntax[part] for part in parts)
        self._syntax[node] = Syntax(kind, name, inner, self._tokens[first][2], at + len(last), value)
        return node

    def _refuse(self, why: str, back: int = 0) -> ValueError:
        """Return an error that points at the current token, or at the one ``back`` tokens before it."""
        lines = self._text[: self._tokens[self._at - back][2]].split("\n")
        return ValueError(f"line {len(lines)}, column {len(lines[-1]) + 1}: {why}")

    def _make_failure(self, why: str, back: int) -> Node:
        """Add a mistake to ``mistakes``, and return a node that fails when it is evaluated."""
        self.mistakes.append(self._refuse(why, back))

        def fail(_: Scope) -> Any:
            raise NotEvaluatedError(why)

        return fail

    def _take(self, token: str) -> bool:
        if self._tokens[self._at][1] != token:
            return False
        self._at += 1
        return True

    def _expect(self, token: str) -> None:
        if not self._take(token):
            meant = _MEANT.get(self._tokens[self._at][1].lower())
            hint = f" (did you mean {meant}?)" if meant else ""
            raise self._refuse(f"expected {token or 'an operator or the end'}{hint}")

    def _take_name(self) -> str:
        kind, name, _ = self._tokens[self._at]
        if kind != "name":
            raise self._refuse("expected a name")
        self._at += 1
        return name

    def _make_constant(self, value: Any, tokens: int = 1) -> Node:
        def node(_: Scope) -> Any:
            return value

        self._constants[node] = value
        return self._note(node, self._at - tokens, "constant", value=value)

    def _parse(self) -> Node:
        """Parse a complete expression, which may be ``condition ? a : b``, and return the function that
        evaluates it.
        """
        begin, condition = self._at, self._parse_operators(0)
        if not self._take("?"):
            return condition
        condition_uses_has = self._last_has >= begin
        then = self._parse_operators(0)
        self._expect(":")
        otherwise = self._parse()

        def choose(scope: Scope) -> Any:
            return (then if _check_bool("?:", condition(scope)) else otherwise)(scope)

        # With `has` in the condition, a failure at a null field is retried as if that field were missing.
        node = _retry_without_nulls(choose) if condition_uses_has else choose
        return self._note(node, begin, "operator", "?:", [condition, then, otherwise])

    def _parse_operators(self, lowest: int) -> Node:
        """Parse a chain of binary operators whose level in `_LEVELS` is at least ``lowest``."""
        begin, node = self._at, self._parse_unary()
        while (sign := self._tokens[self._at][1]) in _LEVEL_OF and _LEVEL_OF[sign] >= lowest:
            tighter = _LEVEL_OF[sign] + 1
            operands = [node]
            if sign in ("&&", "||"):
                # `a && b && c` becomes one node, because any operand can decide the result of the whole chain.
                while self._take(sign):
                    operands.append(self._parse_operators(tighter))
                node = _make_logic(sign, operands)
                if self._last_has >= begin:
                    node = _retry_without_nulls(node)
            else:
                self._expect(sign)
                operands.append(self._parse_operators(tighter))
                node = self._make_operation(sign, begin, *operands)
            self._note(node, begin, "operator", sign, operands)
        return node

    def _quote_from(self, begin: int) -> str:
        """Return the text from the token number ``begin`` to the last token taken, shortened to fit in a message."""
        _, last_token, last_at = self._tokens[self._at - 1]
        text = self._text[self._tokens[begin][2] : last_at + len(last_token)]
        quote = " ".join(text[:_LONGEST_QUOTE].split())
        return f"{quote}…" if len(text) > _LONGEST_QUOTE else quote

    def _make_operation(self, sign: str, begin: int, left: Node, right: Node) -> Node:
        """Return the node for the binary operation that was just parsed, which starts at the token number ``begin``."""
        operators = MIGRATION_OPERATORS if self._exactly else OPERATORS
        apply = make_search(self._constants.get(right)) if sign == "in" else operators[sign]
        text = self._quote_from(begin)

        def operate(scope: Scope) -> Any:
            try:
                return apply(scope, left(scope), right(scope), text)
            except ArithmeticError, TypeError:
                raise NotEvaluatedError(
                    f"{sign} has no result: an overflow, a division by zero or an invalid key"
                ) from None

        return operate

    def _parse_unary(self) -> Node:
        """Parse ``!a`` or ``-a``, or a value followed by any number of indexes, fields and method calls."""
        begin = self._at
        sign = self._tokens[self._at][1]
        # A minus before a number is part of the literal. Otherwise the lowest int couldn't be written: without its
        # sign, it is out of range.
        if sign == "!" or (sign == "-" and self._tokens[self._at + 1][0] not in ("int", "double")):
            self._at += 1
            operands = [self._parse_unary()]
            return self._note(_make_call(sign, operands, exactly=self._exactly), begin, "call", sign, operands)
        node = self._parse_primary()
        while True:
            if self._take("["):
                node = self._parse_index(node, begin)
            elif self._take("."):
                node = self._parse_member(node, begin)
            else:
                return node

    def _parse_index(self, parent: Node, begin: int) -> Node:
        """Parse the rest of ``parent[key]`` or ``parent[?key]``."""
        optional = self._take("?")
        key = self._parse()
        self._expect("]")
        # A computed key may come from the record, so error messages only include a constant one.
        label = str(self._constants.get(key, "a key"))
        node = _make_lookup(parent, key, label, optional)
        self._note(node, begin, "lookup", "[", [parent, key], optional)
        return node

    def _parse_member(self, parent: Node, begin: int) -> Node:
        """Parse the field, the method call or the macro that follows a dot."""
        optional = self._take("?")
        name = self._take_name()
        if not optional and self._take("("):
            if name in _MACROS:
                return self._parse_macro(name, parent, begin)
            return self._note_call(name, [parent], begin)
        key = self._make_constant(name)
        node = _make_lookup(parent, key, name, optional)
        self._note(node, begin, "lookup", ".", [parent, key], optional)
        self._fields[node] = parent, name
        return node

    def _parse_primary(self) -> Node:
        """Parse a literal, an expression in parentheses, a list, a map or a name, and return its node."""
        sign = "-" if self._take("-") else ""
        kind, token, _ = self._tokens[self._at]
        self._at += 1
        if kind in ("text", "int", "double"):
            try:
                return self._make_constant(_read_literal(kind, sign + token), 1 + len(sign))
            except ValueError, KeyError, OverflowError:
                raise self._refuse(f"{sign}{token} is out of range, or has an invalid escape", 1) from None
        if token == "(":  # noqa: S105 - a token of the expression
            node = self._parse()
            self._expect(")")
            return node
        if token in ("[", "{"):
            return self._parse_collection("]" if token == "[" else "}")  # noqa: S105
        if kind != "name":
            raise self._refuse("expected a value", 1)
        return self._parse_name(token)

    def _parse_name(self, name: str) -> Node:
        """Parse a name that was just read: a function call, a macro's variable, a record's variable or a constant."""
        begin, written = self._at - 1, name
        if name == "optional" and name not in self._locals and self._take("."):
            name += "." + self._take_name()
        if self._take("("):
            return self._note_call(name, [], begin)
        if name in self._locals:
            name = self._name_slot(name)
        elif name in self._variables:
            self.names.add(name)
        elif name in _CONSTANTS:
            return self._make_constant(_CONSTANTS[name])
        else:
            hint = f' (write value.{name} for a field, or "{name}" for a string)' if "value" in self._variables else ""
            raise self._refuse(
                f"{name} doesn't exist here{hint}: the expression can use {', '.join(self._variables)}", 1
            )
        return self._note(lambda scope: scope[name], begin, "variable", written)

    def _name_slot(self, variable: str) -> str:
        """Return the scope's key for a macro's variable.

        The key includes the depth of nesting, so that the variable doesn't overwrite an outer one of the same name.
        """
        return f"{variable} {self._locals.count(variable)}"

    def _parse_collection(self, end: str) -> Node:
        """Parse a list or map literal after its opening bracket. ``end`` is the closing bracket, ``]`` or ``}``."""
        begin = self._at - 1
        is_map = end == "}"
        # For each entry: whether it starts with `?`, its key (None in a list), and its value.
        entries: list[tuple[bool, Node | None, Node]] = []
        while not self._take(end):
            is_optional = self._take("?")
            key: Node | None = None
            if is_map:
                key = self._parse()
                self._expect(":")
            entries.append((is_optional, key, self._parse()))
            if not self._take(","):
                self._expect(end)
                break

        values = [value for _, _, value in entries]
        has_optional = any(is_optional for is_optional, _, _ in entries)
        # A list of constants is built only once, and lets `in` use a set (see `make_search`).
        if not is_map and not has_optional and all(value in self._constants for value in values):
            made = self._make_constant([self._constants[value] for value in values])
        else:
            made = _make_collection(entries, is_map=is_map)
        parts = [part for _, key, value in entries for part in (key, value) if part is not None]
        return self._note(made, begin, "map" if is_map else "list", "", parts, has_optional)

    def _note_call(self, name: str, arguments: list[Node], first: int) -> Node:
        node = self._parse_call(name, arguments)
        return self._note(node, first, "call", name, arguments)

    def _parse_call(self, name: str, arguments: list[Node]) -> Node:
        """Parse a call after its opening parenthesis, and append the parsed arguments to ``arguments``.

        For ``a.f(b)``, the list already contains ``a``, so the call is the same as ``f(a, b)``.
        """
        begin = self._at
        while not self._take(")"):
            if self._at > begin and not self._take(","):
                raise self._refuse("expected , or )")
            arguments.append(self._parse())
        tokens_back = self._at - begin + 2  # errors point at the function's name
        if name == "has":
            if len(arguments) != 1 or arguments[0] not in self._fields:
                raise self._refuse(
                    "has() requires a field, as in has(value.amount); for other keys use 'a-b' in value", tokens_back
                )
            self._last_has = begin
            return _make_has(*self._fields[arguments[0]])
        if name in ("or", "orValue") and len(arguments) == 2:
            return _make_alternative(name, *arguments)
        if name not in FUNCTIONS:
            return self._make_failure(f"there is no function {name}", tokens_back)
        if not any(len(types) == len(arguments) for types in FUNCTIONS[name]):
            return self._make_failure(f"there is no function {name} with these arguments", tokens_back)
        if name == "matches":
            return self._make_match(arguments, tokens_back)
        return _make_call(name, arguments, exactly=self._exactly)

    def _make_match(self, arguments: list[Node], back: int) -> Node:
        """Return the node for a call of ``matches``. A constant pattern is checked before any record is read."""
        if not isinstance(pattern := self._constants.get(arguments[1]), str):
            return _make_call("matches", arguments, _COMPILE_STEPS)
        try:
            compile_regex(pattern)
        except ValueError as error:
            why = f"invalid regular expression (RE2): {error}"
            if _OLD_REGEX_SYNTAX.search(pattern):
                raise self._refuse(why, back) from None
            return self._make_failure(why, back)
        return _make_call("matches", arguments)

    def _parse_macro(self, name: str, source: Node, first_token: int) -> Node:
        """Parse the arguments of a macro such as ``source.exists(x, x > 1)``. Only ``map`` can have a third one."""
        variable = self._take_name()
        self._locals.append(variable)
        slot, begin = self._name_slot(variable), self._at
        self._expect(",")
        first = self._parse()
        second = self._parse() if name == "map" and self._take(",") else None
        self._expect(")")
        self._locals.pop()
        # Operations on small values cost no steps. To limit nested loops, each iteration costs one step per token.
        steps = self._at - begin
        node = _make_macro(name, source, slot, steps, first, second)
        parts = [source, first] if second is None else [source, first, second]
        return self._note(node, first_token, "macro", name, parts, variable)


def replace_literals(text: str, replace: Callable[[bytes], str]) -> str:
    """An expression without comments, and with ``replace`` applied to each string's content and each number's digits.

    Raises ValueError or KeyError if a string is invalid.
    """

    def rewrite(match: re.Match[str]) -> str:
        if match["text"]:
            content = _read_literal("text", match[0])
            return f'"{replace(content if isinstance(content, bytes) else content.encode())}"'
        if match["int"] or match["double"]:
            return replace(match[0].encode())
        return "" if match[0].startswith("//") else match[0]

    return _TOKEN.sub(rewrite, text)


def _read_literal(kind: str, token: str) -> Any:
    """Return the value of a number, a string or bytes. A prefix ``r`` turns off escapes, and ``b`` means bytes."""
    if kind == "double":
        return float(token)
    if kind == "int":
        return fit_number(int(token.rstrip("uU"), 16 if "x" in token else 10), unsigned=token[-1] in "uU")
    quoted = token.lstrip("rRbB")
    prefix = token.removesuffix(quoted).lower()
    is_raw, is_bytes = "r" in prefix, "b" in prefix
    quotes = 3 if quoted.startswith(("'''", '"""')) else 1
    text = quoted[quotes:-quotes]
    content = text.encode() if is_raw else _unescape(text, is_bytes=is_bytes)
    return content if is_bytes else content.decode()


def _unescape(text: str, *, is_bytes: bool) -> bytes:
    """Replace the escapes in a literal. A numeric escape stands for a byte in bytes, and otherwise for a character."""
    result = bytearray()
    for index, part in enumerate(_ESCAPE.split(text)):  # plain text and escapes alternate
        if index % 2 == 0:
            result += part.encode()
        elif len(part) == 1:
            result += _ESCAPED[part].encode()
        else:
            code = int(part, 8) if part.isdigit() else int(part[1:], 16)
            result += bytes([code]) if is_bytes else chr(code).encode()
    return bytes(result)


def _check_bool(name: str, value: Any) -> bool:
    if value is True or value is False:
        return value
    raise refuse_types(name, value)


def _count_copy_steps(first: Any = None, *_: Any) -> int:
    """Return the cost of a function that isn't listed in `COSTS`, assuming that it copies its first argument."""
    return 8 + (len(first) // 4 if type(first) in (str, bytes) else 0)


def _make_call(name: str, arguments: list[Node], steps: int = 0, *, exactly: bool = False) -> Node:
    """Return the node for a function call, which chooses the overload by the types of the arguments' values."""
    overloads = (MIGRATION_FUNCTIONS if exactly else FUNCTIONS)[name]
    cost: Callable[..., int] = COSTS.get(name, _count_copy_steps)

    def call(scope: Scope) -> Any:
        values = [argument(scope) for argument in arguments]
        if (function := overloads.get(tuple(map(type, values)))) is None:
            # Few functions have an overload for enums or times with a unit. The others take the plain value.
            values = list(map(untag, values))
            if (function := overloads.get(tuple(map(type, values)))) is None:
                raise refuse_types(name, *values)
        try:
            spend(scope, steps + cost(*values))
            return function(*values)
        except ArithmeticError, ValueError, TypeError, LookupError, OSError:  # OSError: a time zone's file
            raise NotEvaluatedError(f"{name} was called with a value that is invalid or out of range") from None

    return call


def _decide(name: str, decisive: bool, parts: Iterable[Node], scope: Scope) -> bool:
    """Evaluate the parts of ``||`` or ``exists`` (``decisive`` is true), or of ``&&`` or ``all`` (it is false).

    In CEL the order of the parts doesn't matter: both ``true || error`` and ``error || true`` are true. So an error is
    raised only if no part has the decisive value.
    """
    failure = None
    for part in parts:
        try:
            if _check_bool(name, part(scope)) is decisive:
                return decisive
        except NotEvaluatedError as error:
            # Prefer an error about null, because `_retry_without_nulls` may recover from it.
            if failure is None or type(error) is NullUsedError:
                failure = type(error), str(error)
    if failure:
        raise failure[0](failure[1])
    return not decisive


def _make_logic(sign: str, operands: list[Node]) -> Node:
    return lambda scope: _decide(sign, sign == "||", operands, scope)


def _retry_without_nulls(node: Node) -> Node:
    """Wrap a ``&&``, ``||`` or ``?:`` that contains ``has``, so that ``has`` also guards against null.

    In CEL, ``has(value.amount)`` is true for ``{"amount": null}``, so ``has(value.amount) && value.amount > 100`` would
    fail for that record, although its author meant to skip it. ``has`` can't always be false for null, since that would
    change the results of expressions that work. So the node is evaluated normally first. Only if that fails at a null
    is it evaluated again, and then ``has`` is false for the null fields that the expression has read.
    """

    def attempt(scope: Scope) -> Any:
        try:
            return node(scope)
        except NullUsedError:
            if _NULL_IS_ABSENT in scope:  # this is already the second attempt of an outer node
                raise
        scope[_NULL_IS_ABSENT] = True
        try:
            spend(scope, 100)
            return node(scope)
        finally:
            del scope[_NULL_IS_ABSENT]

    return attempt


def _make_has(parent: Node, name: str) -> Node:
    """Return the node for ``has(parent.name)``.

    During the second attempt of `_retry_without_nulls`, a null field that the expression has read counts as missing.
    """

    def has(scope: Scope) -> bool:
        if type(fields := parent(scope)) is CelOptional:
            fields = fields.value if fields.present else {}
        if type(fields) is not dict:
            raise refuse_types(f"has(….{name})", fields)
        if _NULL_IS_ABSENT in scope and (id(fields), name) in scope.get(_NULLS_READ, ()):
            return fields.get(name) is not None
        return name in fields

    return has


def _make_lookup(parent: Node, key: Node, label: str, optional: bool) -> Node:
    """Return the node for ``a.b`` or ``a[b]``, or with ``optional`` for ``a.?b`` or ``a[?b]``."""

    def look_up(scope: Scope) -> Any:
        within = parent(scope)
        at = key(scope)
        is_optional = optional
        if type(within) is CelOptional:
            within = within.value
            is_optional = True  # after `a.?b`, the rest of the path is optional too
        # Fields and indexes are looked up for each record, so they are handled here without another call.
        if type(within) is dict and type(at) is str:
            found = within.get(at, _ABSENT)
            if found is None:
                scope.setdefault(_NULLS_READ, set()).add((id(within), at))
        elif type(within) is list and type(at) is int and 0 <= at < len(within):
            found = within[at]
        else:
            found = _look_up_other(scope, within, at, label, is_optional)
        if is_optional:
            return CelOptional() if found is _ABSENT or found is None else CelOptional(True, found)
        if found is _ABSENT:
            raise _report_missing(within, label)
        return found

    return look_up


def _look_up_other(scope: Scope, within: Any, at: Any, label: str, is_optional: bool) -> Any:
    """Look up anything but a field or a plain index that exists. Returns `_ABSENT` if the entry is missing."""
    if within is None and is_optional:
        return _ABSENT
    if type(within) is dict and isinstance(at, int | str):
        return within.get(find_key(scope, at, within), _ABSENT)
    if type(within) is list and isinstance(at, int) and type(at) is not bool:
        return within[at] if 0 <= at < len(within) else _ABSENT
    culprits = (within, at) if type(within) in (dict, list) else (within,)
    raise refuse_types(f"the search for {label}", *culprits)


def _report_missing(within: Any, label: str) -> MissingFieldError:
    return MissingFieldError(f"{'an element' if type(within) is list else label} is missing")


def _make_alternative(name: str, first: Node, otherwise: Node) -> Node:
    """Return the node for ``or`` or ``orValue``. Unlike a function, it evaluates ``otherwise`` only if needed."""

    def choose(scope: Scope) -> Any:
        if type(found := first(scope)) is not CelOptional:
            raise refuse_types(name, found)
        if not found.present:
            return otherwise(scope)
        return found if name == "or" else found.value

    return choose


def _make_collection(entries: list[tuple[bool, Node | None, Node]], *, is_map: bool) -> Node:
    """Return the node for a list or map literal. Each entry is (has a ``?``, key, value); a list has no keys."""

    def build(scope: Scope) -> Any:
        spend(scope, COLLECTION_STEPS)
        result = {}
        for number, (optional, key_node, value_node) in enumerate(entries):
            key = untag(key_node(scope)) if key_node else number  # a list is built as a map of its indexes
            value = value_node(scope)
            if type(key) not in (str, int, UInt, bool) or (optional and type(value) is not CelOptional):
                raise refuse_types("an entry", key, value)
            if key in result:
                raise NotEvaluatedError("a map contains the same key twice")
            if not optional or value.present:  # an entry with a ? is left out if it has no value
                result[key] = value.value if optional else value
        return result if is_map else list(result.values())

    return build


def _make_macro(name: str, source: Node, slot: str, steps: int, first: Node, second: Node | None) -> Node:
    """Return the node for ``source.name(x, first)``, or for ``source.map(x, first, second)``, where ``first`` filters.

    The variable ``x`` is stored in the scope under ``slot``, and each iteration costs ``steps``.
    """

    def bind_each(scope: Scope) -> Iterator[Node]:
        """Set the variable to each item in turn, and yield the node to evaluate for it.

        Yielding the node instead of its value lets `_decide` catch the error of one item and continue with the next.
        """
        if type(items := source(scope)) not in (list, dict):
            raise refuse_types(name, items)
        for item in items:
            scope[slot] = item
            spend(scope, steps)
            yield first

    def loop(scope: Scope) -> Any:
        if name in ("all", "exists"):
            return _decide(name, name == "exists", bind_each(scope), scope)
        if name == "map" and second is None:
            return [transform(scope) for transform in bind_each(scope)]
        kept = [
            second(scope) if second else scope[slot]
            for condition in bind_each(scope)
            if _check_bool(name, condition(scope))
        ]
        return kept if name in ("map", "filter") else len(kept) == 1  # the latter for exists_one

    return loop
