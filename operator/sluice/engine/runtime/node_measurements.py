"""Facts on a cluster's nodes that have to remain current even while the cluster isn't reconciled."""

import logging
from dataclasses import replace

from sluice.api.body import status_of
from sluice.api.objects import Cluster, Key
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import KubeError
from sluice.manifests import labels, names
from sluice.observability.metrics import Labels
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.pods.pod_health import pod_health

_LOG = logging.getLogger(__name__)


async def refresh_node_readiness(context: Context, cluster: Cluster) -> Cluster:
    """The cluster with the readiness that its pods have now. Its spec may be None.

    If the pods can't be listed, the nodes remain as they are: all other objects stop using a cluster without a ready
    node, and the field has no value for *unknown*.
    """
    if not cluster.status.nodes:
        return cluster
    try:
        listed = await context.kube.list("v1", "Pod", cluster.namespace, {labels.CLUSTER: cluster.name})
    except KubeError as error:
        _LOG.warning("%s: can't update the readiness of the nodes in the status: %s", cluster.key, error)
        return cluster
    pods = {pod["metadata"]["name"]: pod for pod in listed}
    nodes = []
    for node in cluster.status.nodes:
        health, _ = pod_health(pods.get(names.pod(node.name)), context.clock())
        nodes.append(node.model_copy(update={"ready": health is NodeHealth.READY}))
    return replace(cluster, status=cluster.status.model_copy(update={"nodes": nodes}))


def export_measured_disks(context: Context, key: Key) -> None:
    """Export for each broker whether the cluster's stored status has its disk. The spec may be invalid."""
    body = context.index.get(key)
    if body is None:
        return
    status = status_of(body)
    pools = {pool["name"] for pool in body.get("spec", {}).get("nodePools") or () if "broker" in pool.get("roles", ())}
    measured = {disk["broker"] for disk in status.get("storage") or ()}
    series: dict[Labels, float] = {}
    for node in status.get("nodes") or ():
        # The roles of a removed pool aren't known, but only brokers have a disk entry or a time of absence.
        if node["pool"] in pools or node["id"] in measured or "awaySince" in node:
            series[key.namespace, key.name, str(node["id"])] = float(node["id"] in measured)
    context.metrics.replace(key, context.metrics.disk_measured, series)
