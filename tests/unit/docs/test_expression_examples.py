"""Every example of an expression or a migration in the manual runs, and gives the results in expression_examples.py."""

import json
import re
import shlex
from collections.abc import Iterator

import pytest
import typer.main
import yaml

from harness.manual import docs
from sluice.cel.expressions import VARIABLES
from sluice.cel.operations import CelType
from sluice.cel.parser import CelParser
from sluice.cli.main import app
from tests.unit.docs.expression_examples import EXAMPLES, Selects

_FIELD = re.compile(r"(?<![\w./:'-])(?:has\()?value(?:\.\??[a-z_]|\[)")
"""The beginning of an expression about a value."""
_NAME = re.compile(r"[\w.-]+(\['[^']*'\])*")
"""A field's path, or a flag."""


def is_example(text):
    """Whether a text is an expression that computes something from a record, rather than the name of a field."""
    try:
        parser = CelParser(text, VARIABLES)
    except ValueError:
        return False
    has_arguments = parser.tree.kind == "call" and any(type(one.value) is not CelType for one in parser.tree.parts)
    return bool(parser.names or (has_arguments and not parser.mistakes)) and not _NAME.fullmatch(text)


def find_in_command(line):
    for flag, argument in re.findall(r"""--(where|migration)[ =]("(?:\\.|[^"])*"|'[^']*'|\S+)""", line):
        text = shlex.split(argument)[0] if argument[0] in "\"'" else argument
        if not re.fullmatch(r"[A-Z=]+|--.*", text):  # a placeholder, or the next flag
            yield text.partition("=")[2] if flag == "migration" else text


def find_in_yaml(node):
    if isinstance(node, dict):
        yield from [node["cel"]] if isinstance(node.get("cel"), str) else []
    for part in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from find_in_yaml(part)


def find_in_page(text):
    for line in [*docs.shell_lines(text), *docs.inline_code(text)]:
        yield from find_in_command(line)
    for block in docs.blocks(text, "yaml"):
        yield from find_in_yaml(list(yaml.safe_load_all(block))) if "cel" in block else ()
    for code in (code.replace("\\|", "|") for code in docs.inline_code(text)):
        # One with a mistake is found too, and then fails.
        is_meant = _FIELD.match(code) and not _NAME.fullmatch(code)
        yield from [code] if is_meant or is_example(code) else []


def find_in_help(command) -> Iterator[str]:
    """Help has no backticks, so an example is the longest expression from where a field of the value is named."""
    for text in (
        command.help or "",
        command.epilog or "",
        *(getattr(one, "help", None) or "" for one in command.params),
    ):
        yield from (one for one in find_in_command(text) if is_example(one))
        end = 0
        for begin in (found.start() for found in _FIELD.finditer(text)):
            ends = (stop for stop in range(len(text), begin, -1) if is_example(text[begin:stop]))
            if begin >= end and (end := next(ends, 0)):
                yield text[begin:end].strip()
    for inner in getattr(command, "commands", {}).values():
        yield from find_in_help(inner)


def find_examples():
    """Each example, with a place that has it."""
    found = dict.fromkeys(find_in_help(typer.main.get_command(app)), "--help")
    manuals = [page for page in docs.PAGES if page.name not in ("CHANGELOG.md", "DEVELOPMENT.md")]
    for path in [*manuals, *sorted((docs.ROOT / "examples").rglob("*.*"))]:
        text = path.read_text(encoding="utf-8")
        if path.suffix == ".md":
            found |= dict.fromkeys(find_in_page(text), docs.name(path))
        elif path.suffix == ".yaml":
            in_manifests = find_in_yaml(list(yaml.safe_load_all(text)))
            found |= dict.fromkeys([*in_manifests, *find_in_command(text)], docs.name(path))
    return {text: place for text, place in found.items() if "…" not in text}


def test_each_example_in_the_manual_has_values_and_expected_results():
    found = find_examples()
    missing = [f"{place}: {json.dumps(text)}" for text, place in found.items() if not EXAMPLES.get(text)]
    assert not missing, "add these to tests/unit/docs/expression_examples.py:\n" + "\n".join(missing)
    assert {"--help", "README.md", "docs/guides/replay-migration.md"} <= set(found.values())


def test_examples_are_found_in_commands_manifests_and_prose():
    page = (
        "Use `value.a > 1`, not `value.a = 1`, for `value.a` and `key`.\n"
        "```\nkubectl sluice replay create --where 'key == \"k\"' --migration \"id:1={'a': 1}\"\n```\n"
        "```yaml\nmigrations:\n  - cel: >-\n      {'b':\n      2}\n```\n"
    )
    assert set(find_in_page(page)) == {"value.a > 1", "value.a = 1", 'key == "k"', "{'a': 1}", "{'b': 2}"}


@pytest.mark.parametrize("text", EXAMPLES)
def test_an_example_does_what_the_manual_says(text):
    cases = EXAMPLES[text]
    assert [repr(case.run(text)) for case in cases] == [repr(case.result) for case in cases]  # 19 isn't 19.0
    selections = {case.result for case in cases if isinstance(case, Selects)}
    assert not selections or {True, False} <= selections, "show a record that it takes, and one that it leaves out"
