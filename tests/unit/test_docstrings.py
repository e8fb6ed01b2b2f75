"""Names, docstrings and comments are written by the rules in DEVELOPMENT.md, as far as a program can tell."""

import ast
import re
import tokenize
from collections.abc import Iterator
from pathlib import Path

from harness.manual.docs import ROOT

CLAUSE = re.compile(r'^\s*"""(What|Whatever|How|Who|Whoever|Whom|Whose|Where|When|Which|Why)\b')
PACKAGE = ROOT / "operator" / "sluice"
REPLACED = re.compile(r"\b(?:(?:un)?consent\w*|former(?:s|ly)?|floors?|ceilings?|rights|full pass)\b", re.IGNORECASE)
"""Words for which the manual has others. The section "Language" in DEVELOPMENT.md lists those."""
CODE_FONT = re.compile(r"`+[^`]+`+")
RELEASED_NAMES = {
    "api/backpressure.py": {"BackpressureConsent", "LEAST_FLOOR"},
    "api/base.py": {"CEILING_KEPT", "FLOOR_KEPT"},
    "api/certificates.py": {"former_trusted_until"},
    "api/deleted_topic.py": {"FormerTopic", "floors", "former"},
    "api/erasure.py": {"former_settings"},
    "api/floor.py": {"Floor", "MAX_FLOORS", "earlier_consent", "floor"},
    "api/former_setting.py": {"FormerSetting", "former_setting"},
    "api/keys.py": {"FormerClient", "FormerLogin", "FormerMember"},
    "api/reasons.py": {"BELOW_FLOOR", "RIGHTS_DIFFER"},
    "api/retention.py": {"earlier_consents", "has_consent"},
    "api/topic.py": {"floors"},
    "api/user.py": {"former_logins"},
    "plan/browse/user_view.py": {"former_logins"},
}
"""Names that keep a replaced word, because programs import them, or because they are fields or JSON keys."""


def list_defined_names(file: Path) -> Iterator[str]:
    yield file.stem
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        match node:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Name(id=name, ctx=ast.Store()) | ast.Attribute(attr=name, ctx=ast.Store()) | ast.arg(arg=name):
                yield name


def split_into_words(name: str) -> str:
    return re.sub(r"_|(?<=[a-z])(?=[A-Z])", " ", name)


def list_comments_and_docstrings(file: Path) -> Iterator[tokenize.TokenInfo]:
    with file.open("rb") as source:
        for token in tokenize.tokenize(source.readline):
            if token.type == tokenize.COMMENT or token.string.startswith('"""'):
                yield token


def test_every_package_has_a_docstring() -> None:
    undescribed = [
        file.parent.relative_to(ROOT).as_posix()
        for folder in (PACKAGE, ROOT / "harness")
        for file in folder.rglob("__init__.py")
        if not ast.get_docstring(ast.parse(file.read_text(encoding="utf-8")))
    ]
    assert undescribed == []


def test_a_docstring_begins_with_a_noun_or_an_imperative() -> None:
    clauses = [
        f"{file.relative_to(ROOT)}:{number}"
        for file in (ROOT / "operator").rglob("*.py")
        for number, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1)
        if CLAUSE.match(line)
    ]
    assert clauses == []


def test_only_released_names_have_words_that_the_manual_has_replaced() -> None:
    found: dict[str, set[str]] = {}
    for file in PACKAGE.rglob("*.py"):
        names = {name for name in list_defined_names(file) if REPLACED.search(split_into_words(name))}
        if names:
            found[file.relative_to(PACKAGE).as_posix()] = names
    assert found == RELEASED_NAMES


def test_comments_and_docstrings_use_the_words_of_the_manual() -> None:
    found = [
        f"{file.relative_to(ROOT)}:{token.start[0]}: {word}"
        for file in PACKAGE.rglob("*.py")
        for token in list_comments_and_docstrings(file)
        for word in REPLACED.findall(CODE_FONT.sub("", token.string))
    ]
    assert found == []
