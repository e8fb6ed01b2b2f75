"""Flags stand where people type them: before the command, as with kubectl, or after it."""

import io
import os
import shlex
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

import pytest
import typer
from typer.testing import CliRunner

from demo import run as demo
from sluice import __version__
from sluice.cli import status
from sluice.cli.main import app
from sluice.cli.replay import plan_output

Asked = list[tuple[Any, ...]]


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> Asked:
    """What commands were called with, in the place of what they do."""
    calls: Asked = []

    def called(*arguments: Any, **_: Any) -> int:
        calls.append((*arguments, os.environ.get("KUBECONFIG")))
        return 0

    monkeypatch.setenv("KUBECONFIG", "/of/the/shell")
    monkeypatch.setattr(status, "run_status", called)
    monkeypatch.setattr(plan_output, "run_plan", called)
    monkeypatch.setattr("sluice.cli.browse.timeline.run_timeline", called)
    monkeypatch.setattr("sluice.cli.dashboard.server.run_dashboard", called)
    return calls


@pytest.mark.parametrize(
    "command",
    [
        "replay plan february -n shop --context eu",
        "-n shop --context eu replay plan february",
        "replay -n shop --context=eu plan february",
        "-nshop replay --context eu plan february",
        "--namespace=shop --context eu replay plan february",
        "replay plan shop/february --context eu",
        "replay plan shop/february -n shop --context eu",
        "-n other replay plan february --namespace shop --context eu",
    ],
)
def test_namespace_and_context_stand_before_or_after_the_command(asked: Asked, command: str) -> None:
    assert CliRunner().invoke(app, shlex.split(command)).exit_code == 0
    assert asked == [("february", "shop", "eu", None, "/of/the/shell")]


@pytest.mark.parametrize("command", ["--kubeconfig {} status", "status --kubeconfig={}"])
def test_a_kubeconfig_is_named_before_or_after_the_command(asked: Asked, command: str, tmp_path: Path) -> None:
    file = tmp_path / "config"
    assert CliRunner().invoke(app, shlex.split(command.format(file))).exit_code == 0
    assert [call[-1] for call in asked] == [str(file)]


def test_everywhere_and_output_may_come_first_too(asked: Asked) -> None:
    assert CliRunner().invoke(app, ["-A", "-o", "json", "status"]).exit_code == 0
    assert [call[:-1] for call in asked] == [(None, True, None, "json")]


@pytest.mark.parametrize("line", [line for line in demo.next_commands() if line.startswith("kubectl sluice")])
def test_what_the_demo_says_to_try_is_understood(asked: Asked, line: str) -> None:
    words = shlex.split(line, comments=True)[2:]
    assert CliRunner().invoke(app, words).exit_code == 0
    assert "'sluice-demo'" in repr(asked[0])


@pytest.mark.parametrize(
    ("command", "remedy"),
    [
        ("doctor -A", "Specify its namespace with -n"),
        ("let-go -n shop orders", "as arguments, without a flag"),
        ("audit --json -o yaml", "either --json or -o yaml"),
        ("doctor team/demo -n shop", "team/demo is in namespace team, but -n specifies shop"),
        ("hold release case --yes", "add --reason"),
        ("replay watch february -o yaml", "kubectl get TYPE NAME -o yaml"),
        ("replay create february --cluster demo --dry-run=client", "Use --dry-run alone"),
        ("replay create -f job.yaml", "kubectl apply -f"),
        ("replay delete", "Use: kubectl delete replayjobs.sluice.dev NAME"),
        ("replay ls", "No such command 'ls'. Use: kubectl sluice replay list"),
        ("group delete billing", "deleting the object leaves the group and its offsets in Kafka"),
        ("topic delete orders", "deleting the object leaves the topic and all its records in Kafka"),
        ("user delete billing -n shop", "Use: kubectl delete users.sluice.dev billing -n shop"),
        ("node delete demo", "Use: kubectl delete messagingclusters.sluice.dev NAME"),
        ("topic purge orders", "Empty a topic"),
        ("topic get orders", "write TOPIC/PARTITION:OFFSET"),
        ("topic get 2:68", "doesn't include a topic"),
        ("topic get orders-2 68", "write TOPIC/PARTITION:OFFSET"),
        ("topic get orders --offset 68", "use topic get TOPIC PARTITION:OFFSET"),
        ("topic tail orders --max-messages 3", "Possible options: --limit)"),
        ("topic tail orders --last 3 --limit 2", "set only one of them"),
        ("topic tail orders -f --to 5", "set only one of --follow and --to"),
        ("node restart demo 1 2", "too many arguments"),
        ("import --from-strimzi -", "specify the cluster's name"),
        ("get", "Use: kubectl sluice status, or kubectl get TYPE"),
        ("topic ls", "Use: kubectl sluice topic list"),
        ("topic consume", "Use: kubectl sluice topic tail"),
        ("topic describe", "Use: kubectl sluice topic show"),
        ("topic create", "Use: kubectl apply -f FILE"),
        ("reset-offsets", "Use: kubectl sluice group rewind"),
        ("topic tail orders --from-beginning", "Use --from Earliest"),
        ("topic search orders --since 9h", "Possible options: --from)"),
        ("replay create again --until 5h", "Possible options: --to)"),
        ("topic search orders -f", "topic tail -f"),
    ],
)
def test_words_of_kubectl_that_do_not_fit_are_refused_with_the_remedy(command: str, remedy: str) -> None:
    result = CliRunner().invoke(app, command.split(), env={"COLUMNS": "200"})
    assert result.exit_code == 2
    assert remedy in result.output


@pytest.mark.parametrize(
    ("typed", "target"),
    [
        ("topic delete orders", "topics.sluice.dev orders"),
        ("group delete billing --yes", "consumergroups.sluice.dev billing"),
        ("--context west topic -n shop delete orders", "topics.sluice.dev orders --context west -n shop"),
        ("topic delete shop/orders --context=west", "topics.sluice.dev orders -n shop --context=west"),
        ("topic delete shop/orders -n bank", "topics.sluice.dev NAME -n bank"),
        ("topic delete orders --cluster west -nshop", "topics.sluice.dev NAME -nshop"),
        ("topic delete Orders_1", "topics.sluice.dev NAME"),
    ],
)
def test_the_commands_for_a_deletion_act_on_the_typed_object_and_no_other(typed: str, target: str) -> None:
    result = CliRunner().invoke(app, typed.split(), env={"COLUMNS": "60"})
    id_field = "topicId" if "topic" in typed else "groupId"
    assert result.exit_code == 2
    assert [line.strip() for line in result.output.splitlines() if line.startswith("  kubectl")] == [
        f"""kubectl patch {target} --type merge -p '{{"spec":{{"deletionPolicy":"Delete"}}}}'""",
        f"kubectl get {target} -o jsonpath='{{.status.origin}} {{.status.{id_field}}}'",
        f"""kubectl patch {target} --type merge -p '{{"spec":{{"allowRemovalOf":"ID"}}}}'""",
        f"kubectl delete {target}",
    ]


@pytest.mark.parametrize("words", ["", "replay", "replay create", "version"])
def test_help_and_version_are_given_however_they_are_asked_for(words: str) -> None:
    command = typer.main.get_command(app)

    def ask(line: str) -> str:
        with redirect_stdout(io.StringIO()) as output:
            assert command.main(line.split(), "sluice", standalone_mode=False) == 0
        return output.getvalue()

    usual = ask(f"{words} --help")
    assert usual.startswith(f"Usage: sluice {words}")
    assert ask(f"{words} -h") == ask(f"help {words}") == ask(f"-n shop help {words}") == usual
    assert ask(f"{words} --version") == f"{__version__}\n"


@pytest.mark.parametrize(("words", "usage"), [("doctor", " [CLUSTER]\n"), ("node drain", " [CLUSTER] ")])
def test_the_usage_shows_an_optional_cluster_as_one_word(words: str, usage: str) -> None:
    assert usage in CliRunner().invoke(app, [*words.split(), "--help"]).output.splitlines(keepends=True)[0]


def test_flags_without_a_command_show_the_help() -> None:
    assert "Usage" in CliRunner().invoke(app, ["-n", "shop"]).output
    assert "Usage" in CliRunner().invoke(app, ["-n", "shop", "--help"]).output


@pytest.mark.parametrize("words", ["topic search a -o", "status -o", "topic produce a --input", "audit -o"])
def test_an_invalid_choice_is_reported_without_the_prefix_of_a_library(words: str) -> None:
    result = CliRunner().invoke(app, [*words.split(), "csv"])
    assert (result.exit_code, "': 'csv' is not one of" in result.output) == (2, True), result.output


@pytest.mark.parametrize(
    ("command", "fact"),
    [
        *((command, "one JSON object on its own line") for command in ("tail", "get", "search")),
        ("produce", "Kafka would delete the record immediately"),
    ],
)
def test_the_help_describes_records_in_json(command: str, fact: str) -> None:
    assert fact in " ".join(CliRunner().invoke(app, ["topic", command, "--help"]).output.split())
