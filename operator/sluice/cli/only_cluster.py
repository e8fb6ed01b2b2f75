"""Chooses the cluster for a command without a cluster argument, if the namespace contains or uses only one."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Final

import typer

from sluice.cli.usage_errors_and_suggestions import fail, read_name

if TYPE_CHECKING:
    from sluice.api.objects import Key
    from sluice.kube.client import Kube

_HELP: Final = (
    "Name of the MessagingCluster, as NAME or NAMESPACE/NAME. Defaults to the only cluster that the namespace uses."
)
OptionalCluster = Annotated[str | None, typer.Argument(metavar="[CLUSTER]", help=_HELP)]
LeadingCluster = Annotated[list[str] | None, typer.Argument(metavar="[CLUSTER]", help=_HELP)]
"""An optional cluster before a required argument. The parser can leave out such an argument only if it is a list."""


def choose_cluster(typed: str | None, namespace: str | None, context: str | None) -> tuple[str | None, str]:
    """The namespace and name of the cluster in an argument, or of the only cluster if the argument was left out.

    Raises:
        typer.Exit: the name is invalid, or there isn't exactly one cluster.
    """
    if typed is not None:
        return read_name("CLUSTER", typed, namespace)
    cluster, _ = _find_only_cluster("the argument", namespace, context)
    return cluster.namespace, cluster.name


def choose_leading_cluster(
    typed: Sequence[str] | None, namespace: str | None, context: str | None
) -> tuple[str | None, str]:
    """As `choose_cluster`, for a `LeadingCluster`."""
    if typed and len(typed) > 1:
        raise typer.BadParameter("there are too many arguments: specify at most one cluster, and then one node")
    return choose_cluster(typed[0] if typed else None, namespace, context)


def choose_cluster_reference(
    typed: str | None, namespace: str | None, context: str | None, group: str | None = None
) -> str:
    """The value of ``--cluster``, or else the ConsumerGroup's or the only cluster, as the namespace refers to it."""
    if typed is not None:
        return typed
    cluster, namespace = _find_only_cluster("--cluster", namespace, context, group)
    return cluster.name if cluster.namespace == namespace else f"{cluster.namespace}/{cluster.name}"


def _find_only_cluster(
    parameter: str, namespace: str | None, context: str | None, group: str | None = None
) -> tuple[Key, str]:
    """The cluster of the ConsumerGroup ``group`` or the only cluster, and the namespace in which it was looked for."""
    from sluice.browse.cluster_and_topic_lookup import locate_cluster, read_cluster_of
    from sluice.browse.session import BrowseError
    from sluice.cli.kubernetes import with_kubernetes

    @with_kubernetes
    async def find(kube: Kube, namespace: str) -> tuple[Key, str]:
        of_group = await read_cluster_of(kube, namespace, "ConsumerGroup", group)
        return await locate_cluster(kube, namespace, of_group, parameter=parameter), namespace

    try:
        cluster, namespace = find(namespace, context)
    except BrowseError as error:
        fail(str(error))
    typer.echo(f"using {cluster}", err=True)
    return cluster, namespace
