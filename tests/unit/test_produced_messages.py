"""The check of the messages that tests produce finds what it is meant to find."""

import re

import pytest
import typer.main
from pydantic import ValidationError
from typer.testing import CliRunner

from sluice.api.replay_target import Target
from sluice.api.topic import TOPIC_NAME
from sluice.cli.main import app
from tests.support.produced_messages import find_foreign_flags, find_regular_expression

REDRIVE = ["-n", "shop", "group", "redrive", "billing"]


@pytest.mark.parametrize(
    "output",
    [
        "to skip them, set --by-key",
        "run:\n  kubectl sluice topic tail a --from 5\nto skip them, set --from to an offset after them",
        "use topic tail --no-such-flag",
    ],
)
def test_a_flag_that_the_command_does_not_have_is_found(output: str) -> None:
    assert len(find_foreign_flags(REDRIVE, output)) == 1


@pytest.mark.parametrize(
    "output",
    ["to accept that, add --yes", "use replay create with --source", "run kubectl delete pod --now", "topic a--b"],
)
def test_a_flag_of_the_command_or_of_a_command_beside_it_is_accepted(output: str) -> None:
    assert find_foreign_flags(REDRIVE, output) == []


def test_a_pattern_of_a_field_is_found_but_not_the_filter_of_a_user() -> None:
    with pytest.raises(ValidationError) as raised:
        Target(topic="orders:1")
    assert find_regular_expression(str(raised.value))
    assert find_regular_expression(f"it doesn't fit {TOPIC_NAME}")
    assert find_regular_expression("the key matches ^order-[0-9]+$") is None


def list_command_words(command, words=()):
    yield words
    for name, inner in getattr(command, "commands", {}).items():
        yield from list_command_words(inner, (*words, name))


def test_no_help_shows_a_regular_expression_or_advises_a_flag_that_its_command_does_not_have() -> None:
    faults = {}
    for words in list_command_words(typer.main.get_command(app)):
        result = CliRunner().invoke(app, [*words, "--help"])
        assert result.exit_code == 0, words
        # kubectl's flags may come before any command, so the first page explains them.
        accepted = words or ("--context", "--kubeconfig")
        # An indented line counts as part of the previous one, so each entry of a list is made a line of its own.
        prose, heading, lists = result.output.partition("\nOptions")
        entries = prose + heading + re.sub(r"\n  (?=\S)", "\n", lists)
        found = [*find_foreign_flags(accepted, entries), find_regular_expression(result.output)]
        if any(found):
            faults[" ".join(words)] = found
    assert faults == {}
