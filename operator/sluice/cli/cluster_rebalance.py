"""``sluice rebalance``: requests one rebalance by annotating the cluster with a new token, or shows a preview."""

from collections.abc import Sequence

import typer

from sluice.api.base import API_VERSION
from sluice.api.body import Body, metadata_of
from sluice.api.objects import Cluster
from sluice.api.placement import REBALANCE_ANNOTATION, Transfer
from sluice.api.rebalance_request import BalanceBy, RebalanceRequest
from sluice.cli.cluster_rebalance_preview import check_options, request_preview
from sluice.cli.cluster_rebalance_report import format_report
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, with_kubernetes
from sluice.cli.printing import format_output
from sluice.cli.usage_errors_and_suggestions import list_place_flags, print_failure
from sluice.kube.client import Kube
from sluice.plan.replicas.rebalance_messages import format_command

KIND = "MessagingCluster"


def read_request(by: str, exclude: Sequence[str]) -> RebalanceRequest:
    """The request for the command's flags. Each ``--exclude`` may contain several topics, separated by commas.

    Raises:
        typer.BadParameter: an exclusion is malformed.
    """
    patterns = dict.fromkeys(pattern.strip() for listed in exclude for pattern in listed.split(","))
    try:
        return RebalanceRequest(BalanceBy(by), tuple(patterns))
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--exclude") from None


async def start_rebalance(kube: Kube, name: str, request: RebalanceRequest, output: str | None, namespace: str) -> int:
    """Annotate a cluster to balance its replicas once; return exit code 1 if that would have no effect."""
    cluster: Cluster = await get_resource(kube, KIND, namespace, name)
    if (refusal := explain_needless_rebalance(cluster)) is not None:
        return print_failure(refusal)
    value = request.annotation_value(new_request_token())
    if request.has_options:
        if is_requested_by_manifest(await kube.get(API_VERSION, *cluster.key) or {}):
            return print_failure(
                f"the manifest of {name} sets the annotation {REBALANCE_ANNOTATION}. Applying the manifest again would "
                f'replace the options of this rebalance, so set the annotation in the manifest instead, to "{value}"'
            )
        await check_options(kube, cluster, request)
    await annotate_resource(kube, cluster, {REBALANCE_ANNOTATION: value})
    if output is not None:
        typer.echo(format_output({**_describe_request(cluster, request), "request": value}, output))
        return 0
    by = " by traffic" if request.by is BalanceBy.TRAFFIC else ""
    without = f", except those of {', '.join(request.exclude)}" if request.exclude else ""
    typer.echo(
        f"{name}: requested a rebalance{by} of the replicas across all brokers{without}. To stop the rebalance, run: "
        f"kubectl -n {namespace} annotate messagingcluster.sluice.dev {name} {REBALANCE_ANNOTATION}-"
    )
    return 0


async def show_preview(
    kube: Kube, name: str, request: RebalanceRequest, output: str | None, context: str | None, namespace: str
) -> int:
    """Print what a rebalance would do. ``context``: the flag's value, for the command that starts the rebalance."""
    cluster: Cluster = await get_resource(kube, KIND, namespace, name)
    if cluster.spec.external is not None:
        return print_failure(_explain_external(cluster))
    report = await request_preview(kube, cluster, request)
    command = format_command(name, request, list_place_flags(namespace, context))
    if output is None:
        typer.echo(format_report(f"{namespace}/{name}", report, command))
    else:
        typer.echo(
            format_output({**_describe_request(cluster, request), **report.manifest(), "command": command}, output)
        )
    return 0


run_rebalance = with_kubernetes(start_rebalance)
run_preview = with_kubernetes(show_preview)


def explain_needless_rebalance(cluster: Cluster) -> str | None:
    """The reason that a rebalance would have no effect, or None."""
    if cluster.spec.external is not None:
        return _explain_external(cluster)
    if any(node.transfer is Transfer.BALANCING for node in cluster.status.nodes):
        return f"the replicas of {cluster.name} are already being balanced"
    return None


def is_requested_by_manifest(cluster: Body) -> bool:
    """Whether the rebalance annotation was applied, so that a GitOps tool would put its old value back."""
    metadata = metadata_of(cluster)
    applied = (metadata.get("annotations") or {}).get("kubectl.kubernetes.io/last-applied-configuration", "")
    return f'"{REBALANCE_ANNOTATION}":' in applied or any(
        f"f:{REBALANCE_ANNOTATION}" in entry.get("fieldsV1", {}).get("f:metadata", {}).get("f:annotations", {})
        for entry in metadata.get("managedFields") or ()
        if entry.get("operation") == "Apply" or entry.get("manager", "").startswith("helm")
    )


def _explain_external(cluster: Cluster) -> str:
    return f"{cluster.name} is external, and Sluice rebalances only the clusters that it runs"


def _describe_request(cluster: Cluster, request: RebalanceRequest) -> dict[str, object]:
    return {
        "cluster": {"namespace": cluster.namespace, "name": cluster.name},
        "by": request.by.value,
        "exclude": list(request.exclude),
    }
