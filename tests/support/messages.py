"""Everything that the package may tell a user, read from its source and filled with sample values.

Any text in the source that reads like words counts, so nobody has to list a new one. This prints all of them, to be
read in one sitting: ``PYTHONPATH=operator .venv/bin/python -m tests.support.messages``.
"""

import ast
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any, Final

import typer
import yaml

import sluice
from sluice.api.crd import crds
from sluice.cli.main import app
from sluice.plan import text

ROOT: Final = Path(sluice.__file__).parent
_ALERTS: Final = ROOT.parent.parent / "helm/sluice/rules/alerts.yaml"
_OTHER_LANGUAGES: Final = re.compile(r"&&|\|\||==|!=|self\.|\(\?|\\[wsd]|\{\{|\bby \(|\[5m\]|^\s*[|<{#]")
"""What CEL, PromQL, regular expressions and templates have in them, and messages don't."""
_WORD: Final = re.compile(r"(?<![\w{.-])[A-Za-z][a-z']*(?![\w(])")
_SAMPLES: Final[Mapping[str, str]] = {
    "cluster": "kafka",
    "error": "connection refused",
    "key": "Topic shop/orders",
    "name": "orders",
    "namespace": "shop",
    "pod": "kafka-brokers-0",
    "topic": "orders",
    "user": "alice",
}
"""By the first name in an expression; others are shown as that name."""
_THINGS: Final = ("a", "b", "c", "d", "e")
_NAMES: Final = (ast.Attribute, ast.Name)


@dataclass(frozen=True)
class Message:
    """A text, filled for a number of things, and where it comes from."""

    where: str
    text: str


@cache
def messages() -> Sequence[Message]:
    """All messages: of the source, the CRDs, the commands and the alerts; each once for one thing and once for five."""
    found = [*_of_source(), *_of_crds(), *_of_commands(), *_of_alerts()]
    return list({message.text: message for message in found}.values())


def list_source_texts() -> list[Message]:
    """All texts of the source that have some words. Unlike in `messages`, they may begin with a value."""
    return list(_of_source(left_out=re.compile(r"^\s*[|#]")))


def _of_source(left_out: re.Pattern[str] = _OTHER_LANGUAGES) -> Iterator[Message]:
    for path in sorted(ROOT.rglob("*.py")):
        place = path.relative_to(ROOT)
        module = ".".join(("sluice", *place.with_suffix("").parts)).removesuffix(".__init__")
        for node in _texts(ast.parse(path.read_text())):
            for number in (1, 5) if isinstance(node, ast.JoinedStr) else (1,):
                plain = _filled(node, {}, number)
                if len(_WORD.findall(plain)) >= 3 and not left_out.search(plain):
                    yield Message(f"{place}:{node.lineno}", _filled(node, vars(import_module(module)), number))


def _texts(tree: ast.AST) -> Iterator[ast.JoinedStr | ast.Constant]:
    """Texts that are no docstrings, and no parts of others."""
    left = [tree]
    while left:
        node = left.pop()
        if isinstance(node, ast.JoinedStr) or (isinstance(node, ast.Constant) and isinstance(node.value, str)):
            yield node
        elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
            left.extend(ast.iter_child_nodes(node))


def _filled(node: ast.expr, scope: Mapping[str, Any], number: int) -> str:
    """A text with samples for its values; ``scope`` has the constants of its module."""
    match node:
        case ast.Constant():
            return str(node.value)
        case ast.JoinedStr():
            return "".join(_filled(value, scope, number) for value in node.values)
        case ast.FormattedValue():
            return _filled(node.value, scope, number)
        case ast.IfExp():
            return _filled(node.body if number == 1 else node.orelse, scope, number)
        case ast.Call(func=ast.Name("len")):
            return str(number)
        case ast.Call(
            func=ast.Name("format_count" | "name_items" | "is_or_are" | "format_occurrences" | "join_some" as helper)
        ):
            return _helped(helper, [arg.value for arg in node.args if isinstance(arg, ast.Constant)], number)
        case ast.Name() if isinstance(scope.get(node.id), str | int):
            return str(scope[node.id])
    names = (n.attr if isinstance(n, ast.Attribute) else n.id for n in ast.walk(node) if isinstance(n, _NAMES))
    name = next(names, "…")
    return _SAMPLES.get(name, f"<{name}>")


def _helped(helper: str, words: Sequence[Any], number: int) -> str:
    """What a helper of `sluice.plan.text` writes for so many things; ``words`` are a noun and perhaps a verb."""
    noun, verb = [*words, "", ""][:2]
    match helper:
        case "format_count":
            return text.format_count(number, noun or "thing", verb)
        case "name_items":
            return text.name_items(noun or "thing", _THINGS[:number], verb)
        case "join_some":
            return text.join_some(_THINGS[:number])
        case "is_or_are":
            return text.is_or_are(number)
        case _:
            return text.format_occurrences(number)


def _of_crds() -> Iterator[Message]:
    def described(node: Any, path: str) -> Iterator[Message]:
        if isinstance(node, Mapping):
            if isinstance(node.get("description"), str):
                yield Message(path, node["description"])
            for name, value in node.items():
                yield from described(value, path if name in ("properties", "items") else f"{path}.{name}")

    for name, body in crds().items():
        yield from described(body["spec"]["versions"][0]["schema"]["openAPIV3Schema"], name)


def _of_commands() -> Iterator[Message]:
    def helped(command: Any, path: str) -> Iterator[Message]:
        if command.help:
            yield Message(path, " ".join(command.help.split()))
        for name, inner in getattr(command, "commands", {}).items():
            yield from helped(inner, f"{path} {name}")

    yield from helped(typer.main.get_command(app), "sluice")


def _of_alerts() -> Iterator[Message]:
    for group in yaml.safe_load(_ALERTS.read_text())["groups"]:
        for rule in group["rules"]:
            for name in ("summary", "description"):
                if words := rule.get("annotations", {}).get(name):
                    yield Message(f"{_ALERTS.name}: {rule['alert']}", words)


if __name__ == "__main__":
    for one in messages():
        print(f"{one.where}: {one.text}")
