"""``sluice rebalance``: annotates a cluster with a new token, which counts once."""

from __future__ import annotations

import typer

from sluice.api.objects import Cluster
from sluice.api.placement import REBALANCE_ANNOTATION, Transfer
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, with_kubernetes
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube

KIND = "MessagingCluster"


@with_kubernetes
async def run_rebalance(kube: Kube, name: str, namespace: str) -> int:
    """Annotate a cluster to balance its replicas once; return exit code 1 if that would have no effect."""
    cluster: Cluster = await get_resource(kube, KIND, namespace, name)
    if (refusal := explain_needless_rebalance(cluster)) is not None:
        return print_failure(refusal)
    await annotate_resource(kube, cluster, {REBALANCE_ANNOTATION: new_request_token()})
    typer.echo(
        f"{name}: requested a rebalance of the replicas across all brokers. To stop the rebalance, run: kubectl -n "
        f"{namespace} annotate messagingcluster.sluice.dev {name} {REBALANCE_ANNOTATION}-"
    )
    return 0


def explain_needless_rebalance(cluster: Cluster) -> str | None:
    """The reason that a rebalance would have no effect, or None."""
    if cluster.spec.external is not None:
        return f"{cluster.name} is external, and Sluice rebalances only the clusters that it runs"
    if any(node.transfer is Transfer.BALANCING for node in cluster.status.nodes):
        return f"the replicas of {cluster.name} are already being balanced"
    return None
