"""Completion of commands, flags and names, from the program that answers up to the scripts of shells."""

import os
import random
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner

from sluice.api.choices import DeadLetterFormat
from sluice.cli import completion
from sluice.cli.completion import list_completions
from sluice.cli.main import app

COMMAND = typer.main.get_command(app)
KUBECTL = """#!/bin/sh
echo "$@" >> "$0.log"
case "$*" in
  *snapshot:*) echo snapshot:billing-20261227t092257z ;;
  'get namespaces'*) echo shop ;;
  'config get-contexts'*) echo eu ;;
  'get consumergroups'*) printf '%s\\n' billing 'two words' '$(date)' ;;
  'get '*) echo "${2%%.*}-1" ;;
esac
"""


@pytest.fixture
def kubectl(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A kubectl that has one object of each type, named after the type, and notes what it was asked."""
    program = tmp_path / "kubectl"
    program.write_text(KUBECTL)
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    return program


def test_the_nodes_of_the_cluster_that_was_typed_are_offered(kubectl: Path) -> None:
    assert offered("node drain shop/demo ") == ["messagingclusters-1"]
    asked = kubectl.with_suffix(".log").read_text()
    assert "{{range .nodes}}" in asked
    assert "--field-selector=metadata.name=demo --namespace=shop" in asked


def offered(line: str) -> list[str]:
    """The candidates for the last word of a line, which is empty after a space."""
    *words, typed = line.split(" ")
    *lines, files = list_completions(COMMAND, words, typed)
    return ["FILES"] if files == ":0" else [one.partition("\t")[0] for one in lines]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("group re", ["rewind", "redrive"]),
        ("help hol", ["hold"]),
        ("replay-", []),
        ("-n shop hold --context eu l", ["list"]),
        ("group rewind billing --only", ["--only-back", "--only-forward"]),
        ("hold list -o ", ["yaml", "json"]),
        ("hold list --output=j", ["json"]),
        ("completion z", ["zsh"]),
        ("check ", ["FILES"]),
        ("import demo --to ", ["FILES"]),
        ("audit --config ", ["FILES"]),
        ("-n ", ["shop"]),
        ("status --context ", ["eu"]),
        ("let-go one ", ["shop"]),
        ("replay watch ", ["replayjobs-1"]),
        ("replay watch shop/", ["shop/replayjobs-1"]),
        ("replay watch one ", []),
        ("replay create ", []),
        ("replay create new --dry-run --cluster ", ["messagingclusters-1"]),
        ("replay create new --source ", ["topics-1"]),
        ("replay create new --redrive ", list(DeadLetterFormat)),
        ("replay create new --from ", ["Earliest", "snapshot:billing-20261227t092257z"]),
        ("group rewind billing --to E", ["Earliest"]),
        ("hold create orders --reason case ", ["topics-1"]),
        ("topic tail ", ["topics-1"]),
        ("topic produce orders -f ", ["FILES"]),
        ("topic timeline orders --from ", []),
        ("client ", ["users-1"]),
        ("topic restore ", ["deletedtopics-1"]),
        ("audit --user ", ["users-1"]),
        ("archive read s3://bucket --topic ", []),
    ],
)
def test_a_line_is_completed(kubectl: Path, line: str, expected: list[str]) -> None:
    assert offered(line) == expected


def test_a_name_that_a_shell_would_split_or_run_is_not_offered(kubectl: Path) -> None:
    assert offered("group snapshots ") == ["billing"]


@pytest.mark.parametrize(
    "line",
    [
        "-n shop --context eu group rewind billing --to s",
        "group rewind -nshop --context=eu billing --to=snapshot:b",
        "group --context eu rewind shop/billing --to s",
    ],
)
def test_snapshots_are_those_of_the_group_namespace_and_context_on_the_line(kubectl: Path, line: str) -> None:
    assert offered(line) == ["snapshot:billing-20261227t092257z"]
    asked = kubectl.with_suffix(".log").read_text()
    assert asked.endswith(" --field-selector=metadata.name=billing --namespace=shop --context=eu\n")


@pytest.mark.parametrize("script", ["echo half; echo refused >&2; exit 1", "exec sleep 600", None])
def test_nothing_is_said_if_kubectl_fails_hangs_or_is_missing(
    kubectl: Path, script: str | None, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(completion, "_TIMEOUT_SECONDS", 0.1)
    if script is None:
        monkeypatch.setenv("PATH", str(kubectl / "nowhere"))
    kubectl.write_text(f"#!/bin/sh\n{script}\n")
    assert offered("replay watch ") == []
    assert capfd.readouterr() == ("", "")


def test_any_words_get_an_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(completion, "_ask_kubectl", lambda *_: ["name"])
    words = ["", "-", "--", "=", "/", "-n", "-n=", "-o", "--to", "--to=", "--context", "help", "a/b", "snapshot:", "é"]
    starts = [[], ["group"], ["group", "rewind"], ["replay", "create"], ["hold", "create"], ["check"], ["version"]]
    draw = random.Random(1)  # noqa: S311
    for _ in range(2000):
        line = draw.choice(starts) + draw.choices(words, k=draw.randrange(5))
        assert list_completions(COMMAND, line, draw.choice(words))[-1] in (":0", ":4"), line


def test_bash_replaces_only_what_follows_a_colon(kubectl: Path) -> None:
    program = kubectl.with_name("kubectl_complete-sluice")
    code = "from sluice.cli.completion import print_completions; print_completions()"
    program.write_text(f'#!/bin/sh\nexec {shlex.join([sys.executable, "-c", code])} "$@"\n')
    program.chmod(0o755)
    script = CliRunner().invoke(app, ["completion", "bash"]).stdout
    tab = 'COMP_LINE="sluice group rewind billing --to=snapshot:bi"; COMP_POINT=${#COMP_LINE}; _sluice sluice bi :'
    printed = subprocess.check_output(["bash", "-c", f'{script}\n{tab}; echo "${{COMPREPLY[@]}}"'], text=True)
    assert printed == "billing-20261227t092257z\n"

    # This shell lacks the package bash-completion, without which kubectl's own script only prints errors.
    tab = 'COMP_LINE="kubectl sluice gro"; COMP_POINT=${#COMP_LINE}; _kubectl_sluice kubectl gro sluice'
    lines = f'{script}\ncomplete -p kubectl; {tab}; echo "${{COMPREPLY[@]}}"'
    assert subprocess.check_output(["bash", "-c", lines], text=True) == "complete -F _kubectl_sluice kubectl\ngroup\n"
