"""Parses CEL into nested functions, each of which evaluates its part of the expression for one record."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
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
_TOKEN: Final = re.compile(
    r"""(?P<skip>\s+|//[^\n]*)
    |(?P<text>(?i:b?r|rb)(?P<q>'{3}|"{3}|['"]).*?(?P=q)|[bB]?(?P<p>'{3}|"{3}|['"])(?:\\.|[^\\])*?(?P=p))
    |(?P<double>\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+)|(?P<int>(?:0x[0-9a-fA-F]+|\d+)[uU]?)
    |(?P<name>[A-Za-z_]\w*)|(?P<sign>[=!<>]=|&&|\|\||.)""",
    re.VERBOSE | re.DOTALL | re.ASCII,
)
_ESCAPE: Final = re.compile(r"\\([0-3][0-7]{2}|[xX][0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)", re.DOTALL)
_ESCAPED: Final = dict(zip("abfnrtv\\?\"'`", "\a\b\f\n\r\t\v\\?\"'`", strict=True))
_LEVELS: Final = (("||",), ("&&",), ("==", "!=", "<", "<=", ">", ">=", "in"), ("+", "-"), ("*", "/", "%"))
_LEVEL_OF: Final = {sign: level for level, signs in enumerate(_LEVELS) for sign in signs}
_CONSTANTS: Final = {"true": True, "false": False, "null": None} | {name: CelType(name) for name in TYPE_NAMES.values()}
_MEANT: Final = {"=": "==", "and": "&&", "&": "&&", "or": "||", "|": "||"}
_MACROS: Final = ("all", "exists", "exists_one", "existsOne", "map", "filter")
_NULL_IS_ABSENT: Final = "null is absent"
_NULLS_READ: Final = "nulls read"
_ABSENT: Final = object()
_LONGEST_QUOTE: Final = 100
_FORMER_SYNTAX: Final = re.compile(r"\\[uUpP<>]|\(\?[a-zA-Z-]*[xuR]|\{[0-9,]{4}")
"""Syntax that RE2 may refuse, and earlier releases could match. Failing for each record would change the selection."""


class CelParser:
    """Parses one expression: ``root`` evaluates it, ``tree`` is its syntax, and ``names`` are the variables it uses.

    Raises ValueError with line and column if it is invalid. Calls that can only fail, such as of an unknown function,
    are listed in ``mistakes`` instead, and fail when they are reached: earlier releases accepted them.
    """

    def __init__(self, text: str, variables: Collection[str], exactly: bool = False) -> None:
        self._exactly = exactly
        self._text, self._variables, self._at = text, variables, 0
        self._tokens = [(one.lastgroup, one[0], one.start()) for one in _TOKEN.finditer(text) if not one["skip"]]
        self._tokens += [("end", "", len(text))] * 2
        self._locals: list[str] = []
        self._constants: dict[Node, Any] = {}
        self._fields: dict[Node, tuple[Node, str]] = {}
        self._syntax: dict[Node, Syntax] = {}
        self._last_has = -1
        self.names: set[str] = set()
        self.mistakes: list[ValueError] = []
        self.root = self._parse()
        self.tree = self._syntax[self.root]
        self._expect("")

    def _note(
        self, node: Node, first: int, kind: SyntaxKind, name: str = "", parts: Sequence[Node] = (), value: Any = None
    ) -> Node:
        """Remember what a node was made from: the tokens from number ``first`` to the last one that was taken."""
        _, last, at = self._tokens[self._at - 1]
        inner = tuple(self._syntax[part] for part in parts)
        self._syntax[node] = Syntax(kind, name, inner, self._tokens[first][2], at + len(last), value)
        return node

    def _refuse(self, why: str, back: int = 0) -> ValueError:
        lines = self._text[: self._tokens[self._at - back][2]].split("\n")
        return ValueError(f"line {len(lines)}, column {len(lines[-1]) + 1}: {why}")

    def _make_failure(self, why: str, back: int) -> Node:
        self.mistakes.append(self._refuse(why, back))

        def fail(_: Scope) -> Any:
            raise NotEvaluatedError(why)

        return fail

    def _take(self, token: str) -> bool:
        found = self._tokens[self._at][1] == token
        self._at += found
        return found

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
        begin, condition = self._at, self._parse_operators(0)
        if not self._take("?"):
            return condition
        guarded, then = self._last_has >= begin, self._parse_operators(0)
        self._expect(":")
        otherwise = self._parse()

        def choose(scope: Scope) -> Any:
            return (then if _check_bool("?:", condition(scope)) else otherwise)(scope)

        node = _retry_without_nulls(choose) if guarded else choose
        return self._note(node, begin, "operator", "?:", [condition, then, otherwise])

    def _parse_operators(self, lowest: int) -> Node:
        begin, node = self._at, self._parse_unary()
        while (level := _LEVEL_OF.get(sign := self._tokens[self._at][1], -1)) >= lowest:
            operands = [node]
            while (sign not in OPERATORS or len(operands) == 1) and self._take(sign):
                operands.append(self._parse_operators(level + 1))
            if sign in OPERATORS:
                node = self._make_operation(sign, begin, *operands)
            else:
                node = _make_logic(sign, operands)
                node = _retry_without_nulls(node) if self._last_has >= begin else node
            self._note(node, begin, "operator", sign, operands)
        return node

    def _make_operation(self, sign: str, begin: int, left: Node, right: Node) -> Node:
        """The operation that was just parsed, from the token ``begin`` on."""
        operators = MIGRATION_OPERATORS if self._exactly else OPERATORS
        apply = make_search(self._constants.get(right)) if sign == "in" else operators[sign]
        (_, _, first), (_, token, last) = self._tokens[begin], self._tokens[self._at - 1]
        end = min(last + len(token), first + _LONGEST_QUOTE)
        text = " ".join(self._text[first:end].split()) + "…" * (end < last + len(token))

        def operate(scope: Scope) -> Any:
            try:
                return apply(scope, left(scope), right(scope), text)
            except (ArithmeticError, TypeError):
                raise NotEvaluatedError(
                    f"{sign} has no result: an overflow, a division by zero or an invalid key"
                ) from None

        return operate

    def _parse_unary(self) -> Node:
        begin, sign = self._at, self._tokens[self._at][1]
        if sign == "!" or (sign == "-" and self._tokens[self._at + 1][0] not in ("int", "double")):
            self._at += 1
            operands = [self._parse_unary()]
            return self._note(_make_call(sign, operands, exactly=self._exactly), begin, "call", sign, operands)
        node = self._parse_primary()
        while True:
            if self._take("["):
                optional, key = self._take("?"), self._parse()
                self._expect("]")
                parent, node = node, _make_lookup(node, key, str(self._constants.get(key, "a key")), optional)
                self._note(node, begin, "lookup", "[", [parent, key], optional)
            elif self._take("."):
                optional, name = self._take("?"), self._take_name()
                if not optional and self._take("("):
                    is_macro = name in _MACROS
                    node = self._parse_macro(name, node, begin) if is_macro else self._note_call(name, [node], begin)
                else:
                    parent, node = node, _make_lookup(node, key := self._make_constant(name), name, optional)
                    self._note(node, begin, "lookup", ".", [parent, key], optional)
                    self._fields[node] = parent, name
            else:
                return node

    def _parse_primary(self) -> Node:
        sign = "-" if self._take("-") else ""
        kind, token, _ = self._tokens[self._at]
        self._at += 1
        if kind in ("text", "int", "double"):
            try:
                return self._make_constant(_read_literal(kind, sign + token), 1 + len(sign))
            except (ValueError, KeyError, OverflowError):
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
        begin, written = self._at - 1, name
        if name == "optional" and name not in self._locals and self._take("."):
            name += "." + self._take_name()
        if self._take("("):
            return self._note_call(name, [], begin)
        if name in self._locals:
            name = f"{name} {self._locals.count(name)}"
        elif name in self._variables:
            self.names.add(name)
        elif name in _CONSTANTS:
            return self._make_constant(_CONSTANTS[name])
        else:
            hint = f' (a field is value.{name}, and text is "{name}")' if "value" in self._variables else ""
            raise self._refuse(
                f"{name} doesn't exist here{hint}: the expression can use {', '.join(self._variables)}", 1
            )
        return self._note(lambda scope: scope[name], begin, "variable", written)

    def _parse_collection(self, end: str) -> Node:
        begin = self._at - 1
        entries: list[tuple[bool, Node | None, Node]] = []
        while not self._take(end):
            optional, key, node = self._take("?"), None, self._parse()
            if end == "}":
                self._expect(":")
                key, node = node, self._parse()
            entries.append((optional, key, node))
            if not self._take(","):
                self._expect(end)
                break
        if end == "]" and all(node in self._constants and not optional for optional, _, node in entries):
            made = self._make_constant([self._constants[node] for _, _, node in entries])
        else:
            made = _make_collection(entries, is_map=end == "}")
        parts = [part for _, key, node in entries for part in (key, node) if part is not None]
        has_optional = any(optional for optional, _, _ in entries)
        return self._note(made, begin, "map" if end == "}" else "list", "", parts, has_optional)

    def _note_call(self, name: str, arguments: list[Node], first: int) -> Node:
        node = self._parse_call(name, arguments)  # which appends the arguments in parentheses
        return self._note(node, first, "call", name, arguments)

    def _parse_call(self, name: str, arguments: list[Node]) -> Node:
        begin = self._at
        while not self._take(")"):
            if self._at > begin and not self._take(","):
                raise self._refuse("expected , or )")
            arguments.append(self._parse())
        back = self._at - begin + 2
        if name == "has":
            if len(arguments) != 1 or arguments[0] not in self._fields:
                raise self._refuse(
                    "has takes a field, as in has(value.amount); for other keys use 'a-b' in value", back
                )
            self._last_has = begin
            return _make_has(*self._fields[arguments[0]])
        if name in ("or", "orValue") and len(arguments) == 2:
            return _make_alternative(name, *arguments)
        if len(arguments) not in map(len, FUNCTIONS.get(name, ())):
            why = f"there is no function {name}{' with these arguments' * (name in FUNCTIONS)}"
            return self._make_failure(why, back)
        if name != "matches":
            return _make_call(name, arguments, exactly=self._exactly)
        if not isinstance(pattern := self._constants.get(arguments[1]), str):
            return _make_call(name, arguments, 5000)  # the pattern may have to be compiled each time
        try:
            compile_regex(pattern)
        except ValueError as error:
            why = f"invalid regular expression (RE2): {error}"
            if _FORMER_SYNTAX.search(pattern):
                raise self._refuse(why, back) from None
            return self._make_failure(why, back)
        return _make_call(name, arguments)

    def _parse_macro(self, name: str, source: Node, first_token: int) -> Node:
        self._locals.append(variable := self._take_name())
        slot, begin = f"{variable} {self._locals.count(variable)}", self._at
        self._expect(",")
        first = self._parse()
        second = self._parse() if name == "map" and self._take(",") else None
        self._expect(")")
        self._locals.pop()
        node = _make_macro(name, source, slot, self._at - begin, first, second)
        return self._note(node, first_token, "macro", name, [source, first, *([second] if second else [])], variable)


def _read_literal(kind: str, token: str) -> Any:
    if kind == "double":
        return float(token)
    if kind == "int":
        return fit_number(int(token.rstrip("uU"), 16 if "x" in token else 10), unsigned=token[-1] in "uU")
    quoted = token.lstrip("rRbB")
    prefix, quotes = token[: -len(quoted)].lower(), 3 if quoted[:3] == quoted[0] * 3 else 1
    result = bytearray()
    for number, part in enumerate([quoted[quotes:-quotes]] if "r" in prefix else _ESCAPE.split(quoted[quotes:-quotes])):
        if number % 2 == 0 or len(part) == 1:
            result += (_ESCAPED[part] if number % 2 else part).encode()
        else:
            code = int(part, 8) if part.isdigit() else int(part[1:], 16)
            result += bytes([code]) if "b" in prefix else chr(code).encode()
    return bytes(result) if "b" in prefix else result.decode()


def _check_bool(name: str, value: Any) -> bool:
    if value is True or value is False:
        return value
    raise refuse_types(name, value)


def _count_copy_steps(first: Any = None, *_: Any) -> int:
    return 8 + (len(first) // 4 if type(first) in (str, bytes) else 0)


def _make_call(name: str, arguments: list[Node], steps: int = 0, *, exactly: bool = False) -> Node:
    overloads = (MIGRATION_FUNCTIONS if exactly else FUNCTIONS)[name]
    cost: Callable[..., int] = COSTS.get(name, _count_copy_steps)

    def call(scope: Scope) -> Any:
        values = [argument(scope) for argument in arguments]
        if (function := overloads.get(tuple(map(type, values)))) is None:
            values = list(map(untag, values))
            if (function := overloads.get(tuple(map(type, values)))) is None:
                raise refuse_types(name, *values)
        try:
            spend(scope, steps + cost(*values))
            return function(*values)
        except (ArithmeticError, ValueError, TypeError, LookupError, OSError):  # OSError: a time zone's file
            raise NotEvaluatedError(f"{name} got a value that is invalid or out of range") from None

    return call


def _decide(name: str, decisive: bool, parts: Any, scope: Scope) -> bool:
    """Whether all parts are true, or any is. One that decides hides the errors of the others, in any order."""
    failure = None
    for part in parts:
        try:
            if _check_bool(name, part(scope)) is decisive:
                return decisive
        except NotEvaluatedError as error:
            if failure is None or type(error) is NullUsedError:  # which `has` may guard against
                failure = type(error), str(error)
    if failure:
        raise failure[0](failure[1])
    return not decisive


def _make_logic(sign: str, operands: list[Node]) -> Node:
    return lambda scope: _decide(sign, sign == "||", operands, scope)


def _retry_without_nulls(node: Node) -> Node:
    """``has`` is true for a field that is null. If what it guards fails at that null, the field counts as absent."""

    def attempt(scope: Scope) -> Any:
        try:
            return node(scope)
        except NullUsedError:
            if _NULL_IS_ABSENT in scope:
                raise
        scope[_NULL_IS_ABSENT] = True
        try:
            spend(scope, 100)
            return node(scope)
        finally:
            del scope[_NULL_IS_ABSENT]

    return attempt


def _make_has(parent: Node, name: str) -> Node:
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
    def look_up(scope: Scope) -> Any:
        within, at, maybe = parent(scope), key(scope), optional
        if type(within) is CelOptional:
            within, maybe = within.value, True
        if type(within) is dict and type(at) is str:
            if (found := within.get(at, _ABSENT)) is None:
                scope.setdefault(_NULLS_READ, set()).add((id(within), at))
        elif type(within) is dict and isinstance(at, int | str):
            found = within.get(find_key(scope, at, within), _ABSENT)
        elif type(within) is list and isinstance(at, int) and type(at) is not bool:
            found = within[at] if 0 <= at < len(within) else _ABSENT
        elif within is None and maybe:
            found = _ABSENT
        else:
            raise refuse_types(f"the search for {label}", within, *[at] * (type(within) in (dict, list)))
        if maybe:
            return CelOptional() if found is _ABSENT or found is None else CelOptional(True, found)
        if found is _ABSENT:
            raise MissingFieldError(f"{'an element' if type(within) is list else label} is missing")
        return found

    return look_up


def _make_alternative(name: str, first: Node, otherwise: Node) -> Node:
    def choose(scope: Scope) -> Any:
        if type(found := first(scope)) is not CelOptional:
            raise refuse_types(name, found)
        return otherwise(scope) if not found.present else found if name == "or" else found.value

    return choose


def _make_collection(entries: list[tuple[bool, Node | None, Node]], *, is_map: bool) -> Node:
    def build(scope: Scope) -> Any:
        spend(scope, COLLECTION_STEPS)
        result = {}
        for number, (optional, key, node) in enumerate(entries):
            at, value = untag(key(scope)) if key else number, node(scope)
            if type(at) not in (str, int, UInt, bool) or (optional and type(value) is not CelOptional):
                raise refuse_types("an entry", at, value)
            if at in result:
                raise NotEvaluatedError("a map has a key twice")
            if not optional or value.present:
                result[at] = value.value if optional else value
        return result if is_map else list(result.values())

    return build


def _make_macro(name: str, source: Node, slot: str, steps: int, first: Node, second: Node | None) -> Node:
    def visit(scope: Scope) -> Any:
        if type(items := source(scope)) not in (list, dict):
            raise refuse_types(name, items)
        for scope[slot] in items:
            spend(scope, steps)
            yield first

    def loop(scope: Scope) -> Any:
        if name in ("all", "exists"):
            return _decide(name, name == "exists", visit(scope), scope)
        if name == "map" and second is None:
            return [part(scope) for part in visit(scope)]
        kept = [second(scope) if second else scope[slot] for part in visit(scope) if _check_bool(name, part(scope))]
        return kept if name in ("map", "filter") else len(kept) == 1

    return loop
