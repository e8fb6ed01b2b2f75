"""The reference of the commands contains everything that their help shows, as Markdown that means the same."""

import re

import pytest
import typer.main

from sluice.cli.main import app
from sluice.cli.reference import pages

PAGE = pages()["commands.md"]
SECTIONS = dict(re.findall(r"^#{2,} ([^\n]+)\n(.*?)(?=^#{2,} |\Z)", PAGE, re.MULTILINE | re.DOTALL))


def list_visible_commands(group, words=()):
    for name, command in getattr(group, "commands", {}).items():
        if not command.hidden:
            yield " ".join((*words, name)), command
            yield from list_visible_commands(command, (*words, name))


COMMANDS = dict(list_visible_commands(typer.main.get_command(app)))


def test_each_visible_command_has_a_section_and_a_link_to_it() -> None:
    assert SECTIONS.keys() == COMMANDS.keys() >= {"status", "replay", "replay create"}
    assert sorted(re.findall(r"^\| \[`([^`]+)`\]\(#", PAGE, re.MULTILINE)) == sorted(COMMANDS)
    assert "replay-worker" not in PAGE


@pytest.mark.parametrize("name", COMMANDS)
def test_each_visible_flag_and_argument_has_one_row_in_the_section_of_its_command(name: str) -> None:
    params = [param for param in COMMANDS[name].params if not param.hidden]
    options = [param for param in params if param.param_type_name == "option"]
    labels = re.findall(r"^\| `([^`]+)` \| \S", SECTIONS[name], re.MULTILINE)
    listed = [flag for label in labels for flag in re.findall(r"(?:^| )(-[\w-]+)", label)]
    assert sorted(listed) == sorted(flag for option in options for flag in (*option.opts, *option.secondary_opts))
    assert len(labels) == len(params)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("replay create", "| `JOB <str>` | Name of the ReplayJob. Required. |"),
        ("replay create", "| Options for speed | Description |"),
        ("replay create", "| Number of worker pods. Minimum: 1. Maximum: 100. |"),
        ("replay create", "for which `--where` can't be evaluated: Fail, Exclude or Include. Default: Fail. |"),
        ("replay create", "| `-o, --output <yaml\\|json>` |"),
        ("rebalance", "such as 'logs-\\*'"),
        ("topic", "```text\nTopics are created and changed with kubectl and a Topic manifest, as\ndocs/"),
    ],
)
def test_defaults_limits_groups_and_special_characters_are_kept(name: str, text: str) -> None:
    assert text in SECTIONS[name]
