"""Docstrings are written by the rules in DEVELOPMENT.md, as far as a program can tell."""

import re

from tests.support.docs import ROOT

CLAUSE = re.compile(r'^\s*"""(What|Whatever|How|Who|Whoever|Whom|Whose|Where|When|Which|Why)\b')


def test_a_docstring_begins_with_a_noun_or_an_imperative() -> None:
    clauses = [
        f"{file.relative_to(ROOT)}:{number}"
        for file in (ROOT / "operator").rglob("*.py")
        for number, line in enumerate(file.read_text(encoding="utf-8").splitlines(), 1)
        if CLAUSE.match(line)
    ]
    assert clauses == []
