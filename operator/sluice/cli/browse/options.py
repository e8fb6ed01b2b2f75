"""Options of the commands that connect to Kafka."""

from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from sluice.cli.usage_errors_and_suggestions import fail

TopicName = Annotated[str, typer.Argument(metavar="TOPIC", help="Name of the Topic, or its name in Kafka.")]
OfCluster = Annotated[
    str | None,
    typer.Option(
        "--cluster",
        metavar="[NAMESPACE/]NAME",
        help="Name of the MessagingCluster. Defaults to the cluster of the object or of the User, or to the only "
        "cluster that the namespace uses.",
    ),
]
AsUser = Annotated[
    str | None,
    typer.Option(
        "--user",
        metavar="[NAMESPACE/]NAME",
        help="User whose credentials to use. On an external cluster, you can also specify a Secret, such as that of "
        "a Strimzi KafkaUser. By default, the command chooses Users that have the required ACLs and whose Secrets "
        "you can read.",
    ),
]
ClusterOfUser = Annotated[
    str | None,
    typer.Option(
        "--cluster",
        metavar="[NAMESPACE/]NAME",
        help="MessagingCluster that the Secret in --user is for. Defaults to the only external cluster in the "
        "Secret's namespace.",
    ),
]
ConfigFile = Annotated[
    Path | None,
    typer.Option(
        "--config",
        help="JSON file with a librdkafka configuration, like the one in a User's Secret. Use it instead of --user.",
    ),
]
Watch = Annotated[bool, typer.Option("--watch", "-w", help="Keep updating the output until you press Ctrl-C.")]


def require_user_for_cluster(user: str | None, cluster: str | None) -> None:
    """End the command if it has `ClusterOfUser` without ``--user``."""
    if cluster is not None and user is None:
        fail("--cluster only specifies which cluster --user is for: add --user, or leave out --cluster", 2)


@dataclass(frozen=True)
class AccessFlags:
    """The flags that choose a Kafka, and the credentials for it."""

    cluster: str | None
    user: str | None
    config: Path | None
    namespace: str | None
    context: str | None
