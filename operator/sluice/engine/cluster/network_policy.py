"""The NetworkPolicy of a cluster's nodes."""

from collections.abc import Mapping, Sequence

from sluice.api.body import MutableBody
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime.settings import Settings
from sluice.manifests import names
from sluice.manifests.pdb_and_network_policies import POLICY_API_VERSION, network_policy, read_separate_rules
from sluice.plan.cluster.listeners.listener_peers import plan_client_ports


async def ensure_network_policy(
    objects: ClusterObjects, settings: Settings, old_ports: Mapping[str, Sequence[int]], removed_ports: Sequence[int]
) -> None:
    """Apply the NetworkPolicy of the cluster's nodes, or delete it if the spec disables it.

    ``old_ports`` has, by listener, previous ports on which brokers may still listen. ``removed_ports`` belong to
    listeners that have left the spec but are still in use.
    """
    cluster = objects.cluster
    if not cluster.spec.network_policy.enabled:
        present = await _read_policy(objects)
        if present is not None:
            await objects.delete(present)
        return
    # Only the present policy still knows the peers of a listener that has left the spec.
    present_rules = read_separate_rules(await _read_policy(objects)) if removed_ports else {}
    ports = plan_client_ports(cluster.spec, old_ports, removed_ports, present_rules.keys())
    policy = network_policy(
        cluster.name,
        cluster.namespace,
        operator_namespace=settings.namespace,
        operator_peers=settings.operator_peers,
        metrics_peers=settings.metrics_peers,
        client_ports=ports.shared,
        client_peers=cluster.spec.network_policy.client_peers,
        allowed_namespaces=cluster.spec.allowed_namespaces,
        owner=cluster.owner_reference(),
        separate_rules=ports.separate,
        kept_rules={port: present_rules[port] for port in ports.kept},
    )
    await objects.ensure(policy)


async def _read_policy(objects: ClusterObjects) -> MutableBody | None:
    cluster = objects.cluster
    name = names.network_policy(cluster.name)
    present = await objects.kube.get(POLICY_API_VERSION, "NetworkPolicy", cluster.namespace, name)
    return present if present is not None and objects.is_ours(present) else None
