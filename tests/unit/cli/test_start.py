"""Commands start fast: heavy modules are imported only where a command needs them."""

import json
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import pytest
import typer
from typer.core import TyperGroup
from typer.testing import CliRunner

from sluice import __version__
from sluice.cli.command_selection import select_command
from sluice.cli.completion import list_completions
from sluice.cli.main import app

HEAVY = {"aiohttp", "cryptography", "kafka", "kopf", "kubernetes", "numpy", "rich", "sluice.api.base", "yaml"}
"""``sluice.api.base`` stands for the models of the kinds. Typer itself imports pydantic, to check values."""

KIND_MODULES = ["archive", "cluster", "deleted_topic", "erasure", "group", "replay", "retention_hold", "topic", "user"]
KIND_MODELS = {f"sluice.api.{module}" for module in [*KIND_MODULES, "schema"]}
HEAVY_FOR_READING = {"cryptography", "kopf", "numpy", "rich.console", "sluice.engine", *KIND_MODELS}
"""Commands that read need the client of Kubernetes, and perhaps that of Kafka and a few models, but none of these."""
ADMIN_CLIENT = {"sluice.kafka.admin", "sluice.plan.kafka_types"}
POD_MODELS = {"sluice.api.containers", "sluice.api.kubernetes"}
SESSION = ["sluice.cli.kubernetes", "sluice.browse.user_secret_access", "sluice.browse.broker_port_forwarding"]
"""The modules that a command imports when it connects to Kafka as a User."""

COMPLETION_SCRIPT = """
import sys
from sluice.cli.completion import print_completions
print_completions()
print(*sys.modules, file=sys.stderr)
"""

SCRIPT = """
import json, sys
from sluice.cli.main import app
for words in json.loads(sys.argv[1]):
    try:
        app(words)
    except SystemExit as ended:
        assert not ended.code, words
print(*sys.modules, file=sys.stderr)
"""


def _run(commands: Sequence[Sequence[str]]) -> tuple[str, set[str]]:
    """What commands print in one process, and the modules that it has imported by then."""
    run = subprocess.run([sys.executable, "-c", SCRIPT, json.dumps(commands)], capture_output=True, text=True)
    assert run.returncode == 0, run.stderr
    return run.stdout, set(run.stderr.split())


def _all_commands() -> Iterator[list[str]]:
    """The words of every command and every group of commands."""
    groups: list[tuple[list[str], Any]] = [([], typer.main.get_command(app))]
    while groups:
        words, group = groups.pop()
        yield words
        for name, command in group.commands.items():
            if isinstance(command, TyperGroup):
                groups.append(([*words, name], command))
            else:
                yield [*words, name]


def test_the_version_is_printed_without_heavy_modules() -> None:
    printed, packages = _run([["version"]])
    assert printed == f"{__version__}\n"
    assert "typer" in packages
    assert not packages & HEAVY


def test_help_of_every_command_is_printed_without_heavy_modules() -> None:
    helps = [[*words, "--help"] for words in _all_commands()]
    printed, packages = _run(helps)
    assert printed.count("Usage: ") == len(helps) > 20
    assert not packages & HEAVY


@pytest.mark.parametrize(
    ("words", "offered"),
    [
        (["re"], "replay"),
        (["topic", "timeline", "--fr"], "--from"),
        (["replay", "create", "--schema", "T"], "Translate"),
    ],
)
def test_the_shell_completes_words_without_heavy_modules(words, offered):
    run = subprocess.run([sys.executable, "-c", COMPLETION_SCRIPT, *words], capture_output=True, text=True, check=True)
    assert offered in run.stdout
    assert not set(run.stderr.split()) & HEAVY


class OneReplayJob(BaseHTTPRequestHandler):
    """Answers each request with a list of one ReplayJob."""

    def do_GET(self):
        metadata = {"namespace": "shop", "name": "again", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
        spec = {"clusterRef": {"name": "main"}, "source": {"topic": "orders"}, "target": {"topic": "repaired"}}
        job = {"apiVersion": "sluice.dev/v1alpha1", "kind": "ReplayJob", "metadata": metadata, "spec": spec}
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"metadata": {}, "items": [job]}).encode())


@pytest.fixture
def api_with_one_replay_job(tmp_path, monkeypatch):
    with HTTPServer(("127.0.0.1", 0), OneReplayJob) as server:
        config = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "shop"}}],
            "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
            "users": [{"name": "test", "user": {"token": "test"}}],
        }
        (tmp_path / "config").write_text(json.dumps(config))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
        threading.Thread(target=server.serve_forever).start()
        yield
        server.shutdown()


@pytest.mark.usefixtures("api_with_one_replay_job")
def test_replays_are_listed_without_the_client_of_kafka_and_the_models_of_other_kinds():
    printed, packages = _run([["replay", "list"]])
    assert "orders" in printed
    assert packages & {*HEAVY_FOR_READING, "kafka", "sluice.api.replay_plan"} == set()


@pytest.mark.parametrize(
    ("modules", "unneeded"),
    [
        (["sluice.cli.browse.record_get", *SESSION], HEAVY_FOR_READING | POD_MODELS | ADMIN_CLIENT),
        (["sluice.cli.browse.timeline", *SESSION], HEAVY_FOR_READING | POD_MODELS),
        (["sluice.cli.status", *SESSION], HEAVY_FOR_READING | POD_MODELS),
        (["sluice.cli.group_show"], HEAVY_FOR_READING - {"sluice.api.group"} | POD_MODELS | ADMIN_CLIENT | {"kafka"}),
        (["sluice.worker.process"], {"sluice.api.base", "sluice.plan.kafka_types"}),
    ],
    ids=["topic get", "topic timeline", "status", "group show", "worker"],
)
def test_the_code_of_a_command_is_imported_without_the_models_and_clients_that_it_does_not_use(modules, unneeded):
    script = f"import sys, {', '.join(modules)}; print(*sys.modules)"
    run = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert set(run.stdout.split()) & unneeded == set()


def test_a_command_has_the_same_help_and_completions_without_the_other_commands():
    complete = typer.main.get_command(app)
    for words in _all_commands():
        selected = typer.main.get_command(select_command(app, words))
        assert list_completions(selected, words, "--") == list_completions(complete, words, "--")
        assert _format_help(selected, words) == _format_help(complete, words)


def _format_help(command, words):
    context = typer.Context(command, info_name="sluice", **command.context_settings)
    for word in words:
        command = command.commands[word]
        context = typer.Context(command, parent=context, info_name=word)
    return command.get_help(context)


@pytest.mark.parametrize(
    "words",
    [
        ["-n", "topic", "replay", "list", "--help"],
        ["replay", "--context=status", "list", "--help"],
        ["help", "topic", "get"],
        ["topic", "help", "get"],
        ["replay", "lst"],
        ["topic", "delete", "orders"],
        ["rewind"],
        ["replay"],
        ["replay", "list", "--no-such-flag"],
    ],
    ids=" ".join,
)
def test_unusual_command_lines_get_the_same_answer_without_the_other_commands(words):
    selected = CliRunner().invoke(select_command(app, words), words)
    complete = CliRunner().invoke(app, words)
    assert "Usage: " in complete.output
    assert (selected.exit_code, selected.output) == (complete.exit_code, complete.output)
