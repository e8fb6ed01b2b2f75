"""Options of the commands that connect to Kafka."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

TopicName = Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")]
OfCluster = Annotated[
    str | None,
    typer.Option(
        "--cluster",
        metavar="[NAMESPACE/]NAME",
        help="The MessagingCluster. Default: that of the object, or the only one that the namespace uses.",
    ),
]
AsUser = Annotated[
    str | None,
    typer.Option(
        "--user",
        metavar="[NAMESPACE/]NAME",
        help="User whose credentials are used. Default: those with the rights, whose Secrets you may read.",
    ),
]
ConfigFile = Annotated[
    Path | None,
    typer.Option(
        "--config", help="Instead of --user: file with librdkafka's configuration as JSON, as in Users' Secrets."
    ),
]
Watch = Annotated[bool, typer.Option("--watch", "-w", help="Keep the view live, until Ctrl-C.")]


@dataclass(frozen=True)
class AccessFlags:
    """The flags that choose a Kafka, and the credentials for it."""

    cluster: str | None
    user: str | None
    config: Path | None
    namespace: str | None
    context: str | None
