"""Options that many commands share."""

import re
from collections.abc import Callable
from enum import StrEnum
from typing import Annotated

import typer

from sluice.cli.usage_errors_and_suggestions import KubectlCommand, KubectlGroup, with_kubeconfig


def parse_seconds(given: str | int) -> int:
    """Whole seconds of a duration such as ``10m`` or ``1d12h``, or of a bare number.

    Raises:
        typer.BadParameter: the text is neither, or is ambiguous.
    """
    from sluice.api.duration import DURATION, UNITS, explain_ambiguity, milliseconds

    text = str(given)  # an option's default is a number
    if re.fullmatch(r"\+?[0-9]+", text.strip()):
        return int(text)
    if not re.fullmatch(DURATION, text):
        raise typer.BadParameter(f"{text} is neither a duration (90s, 10m, 1d12h) nor a number of seconds. {UNITS}")
    if remedy := explain_ambiguity(text):
        raise typer.BadParameter(remedy)
    return -(-milliseconds(text) // 1000)


def reject_empty[Given: (str | None, list[str] | None)](given: Given) -> Given:
    """The callback of a flag that narrows what a command reads. An unset shell variable mustn't select everything.

    Raises:
        typer.BadParameter: the flag's value is empty.
    """
    if "" in (given if isinstance(given, list) else [given]):
        raise typer.BadParameter("it is empty: set it, or leave it out")
    return given


Seconds = Annotated[
    int,
    typer.Option(
        parser=parse_seconds,
        metavar="DURATION",
        help="How long to wait for the result, as a duration such as 2m or in seconds.",
    ),
]
Namespace = Annotated[
    str | None,
    typer.Option("--namespace", "-n", help="Namespace to use. Defaults to the namespace of the kubeconfig context."),
]
Context = Annotated[str | None, typer.Option("--context", help="Name of the kubeconfig context to use.")]
ReviewedPlan = Annotated[
    str | None,
    typer.Option(
        "--plan",
        metavar="HASH",
        help="Approve only the plan with this hash. Otherwise, in a terminal, the command shows the plan and asks.",
    ),
]
ApproveWithoutAsking = Annotated[bool, typer.Option("--yes", "-y", help="Don't ask before approving the plan.")]
Everywhere = Annotated[bool, typer.Option("--all-namespaces", "-A", help="Include objects from all namespaces.")]
ClusterName = Annotated[
    str, typer.Argument(metavar="CLUSTER", help="Name of the MessagingCluster, as NAME or NAMESPACE/NAME.")
]
"""For commands that promote or delete. All others find the only cluster: see `sluice.cli.only_cluster`."""


class ManifestFormat(StrEnum):
    """Output format of a manifest."""

    YAML = "yaml"
    JSON = "json"


Output = Annotated[ManifestFormat | None, typer.Option("--output", "-o", help="Print in a machine-readable format.")]
RecordOutput = Annotated[
    ManifestFormat | None,
    typer.Option(
        "--output",
        "-o",
        help="Print in a machine-readable format. json writes each record as one JSON object on its own line, and "
        "yaml writes one document for each record.",
    ),
]
StreamOutput = Annotated[
    ManifestFormat | None,
    typer.Option(
        "--output", "-o", help="Output format. json is the same as --json, and yaml prints one document for each entry."
    ),
]
ManifestOutput = Annotated[
    ManifestFormat | None, typer.Option("--output", "-o", help="Print the manifest instead of creating the object.")
]


def add_commands(app: typer.Typer, *commands: Callable[..., None], **named: Callable[..., None]) -> None:
    """Add commands that take kubectl's flags. Each has its function's name, or its keyword."""
    for name, command in (*((None, command) for command in commands), *named.items()):
        app.command(name, cls=KubectlCommand)(with_kubeconfig(command))


def add_group(app: typer.Typer, name: str, help_text: str, epilog: str | None = None) -> typer.Typer:
    """Add an empty group of commands, and return it."""
    group = typer.Typer(cls=KubectlGroup, no_args_is_help=True, help=help_text, epilog=epilog)
    app.add_typer(group, name=name)
    return group
