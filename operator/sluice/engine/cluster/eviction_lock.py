"""Uses the PodDisruptionBudget as a lock, so that no pod is evicted while the operator itself stops a node.

While the budget allows an eviction, anything that was read may be out of date already. So the operator closes it and
reads the pods again, before it takes a node down or allows other evictions.
"""

from sluice.api.body import labels_of, status_of
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels, names, pdb_and_network_policies
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, EvictionBudget, find_disrupted_pods


def read_budget(objects: ClusterObjects) -> EvictionBudget:
    """The evictions that the cluster's PodDisruptionBudget allows. A missing budget is created closed."""
    body = objects.get("PodDisruptionBudget", names.disruption_budget(objects.cluster.name))
    if body is None:
        return NO_EVICTIONS
    return EvictionBudget(body["spec"].get("maxUnavailable") != 0, pdb_and_network_policies.unprotected_node_ids(body))


async def block_evictions(objects: ClusterObjects) -> list[str]:
    """Close the budget for every pod; return the names of pods that have gone down since ``objects`` was loaded.

    If there are none, no eviction has outdated what this reconciliation has read of pods and Kafka, and none will
    before the budget is written again.
    """
    cluster = objects.cluster
    await write_budget(objects, NO_EVICTIONS)
    # The API server records an eviction in the budget before it deletes the pod, and the record stays until then.
    body = await objects.kube.get(
        "policy/v1", "PodDisruptionBudget", cluster.namespace, names.disruption_budget(cluster.name)
    )
    granted = status_of(body or {}).get("disruptedPods") or {}
    pods = await objects.kube.list("v1", "Pod", cluster.namespace, labels.nodes_selector(cluster.name))
    known = [pod for pod in objects.all("Pod") if labels.NODE_ID in labels_of(pod)]
    return sorted({*granted, *find_disrupted_pods(known, pods)})


async def write_budget(objects: ClusterObjects, budget: EvictionBudget) -> None:
    """Apply the PodDisruptionBudget that allows these evictions."""
    cluster = objects.cluster
    await objects.ensure(
        pdb_and_network_policies.disruption_budget(
            cluster.name,
            cluster.namespace,
            cluster.owner_reference(),
            evictable=budget.is_open,
            unprotected=budget.unprotected,
        )
    )
