"""``kubectl sluice node remove``: drains a broker, and prints the change of the spec that removes it."""

import json
from typing import Any

from sluice.api.choices import Role
from sluice.api.cluster_status import NodeStatus
from sluice.api.node_pool import NodePool
from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.api.objects import Cluster
from sluice.cli.kubernetes import with_kubernetes
from sluice.cli.node.drain import find_drain, is_drained, request_drain
from sluice.cli.node.request import NodeRequest, find_node, find_pool, read_cluster
from sluice.cli.printing import format_output, print_lines, print_note
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.replicas.drains import is_refused_for_rack


async def remove_broker(kube: Kube, request: NodeRequest, output: str | None, namespace: str) -> int:
    """Drain a broker and print the change that removes it; return the exit code.

    Only a drain that succeeds prints to standard output, because scripts pass that output on to ``kubectl patch``.
    """
    cluster = await read_cluster(kube, request, namespace)
    node = find_node(cluster, request.node)
    _require_removable(cluster, node)
    code, cluster = await request_drain(kube, request, cluster, node)
    is_last_of_rack = code == 1 and is_refused_for_rack(find_drain(cluster, node.id))
    if code != 0 and not is_last_of_rack:
        return code
    pool = _require_removable(cluster, node)  # the spec may have changed during the drain
    change, *steps = _describe_removal(request, cluster, pool, node.id)
    if is_last_of_rack:
        effect = "Sluice then moves its replicas to the other racks before it stops the broker"
        advice = f"You can remove {node.name} without a drain. {effect}. To give up the rack, {change}"
        for line in "\n".join(["", advice, *steps]).split("\n"):
            print_note(line)
    elif output is not None:
        print(format_output(build_removal_patch(cluster, pool, node.id), output))
    else:
        state = "is drained" if is_drained(cluster, node.id) else "is being drained"
        print_lines(f"{node.name} {state}, and still running. To remove it, {change}", *steps)
    return code


run_remove = with_kubernetes(remove_broker)


def _describe_removal(request: NodeRequest, cluster: Cluster, pool: NodePool, broker: int) -> list[str]:
    """The change of the manifest as the end of a sentence, and then the lines with the commands."""
    text = json.dumps(build_removal_patch(cluster, pool, broker), separators=(",", ":"))
    command = request.format_command(
        cluster, "patch", "messagingcluster.sluice.dev", cluster.name, "--type=json", "-p", text
    )
    return [
        _describe_change(cluster, pool, broker),
        "If you don't keep the manifest in Git, run this command instead. It fails if the spec changes first:\n",
        f"  {command}\n",
        f"When the broker has been removed, delete its id from the annotation {DRAIN_ANNOTATION}:\n",
        f"  {request.format_node_command(cluster, 'undrain', broker)}",
    ]


def build_removal_patch(cluster: Cluster, pool: NodePool, broker: int) -> list[dict[str, Any]]:
    """The JSON Patch that removes a broker. It applies only to this spec, because it finds the pool by its position."""
    place = f"/spec/nodePools/{(cluster.spec.node_pools or []).index(pool)}"
    tests: list[dict[str, Any]] = [
        {"op": "test", "path": "/metadata/uid", "value": cluster.uid},
        {"op": "test", "path": "/metadata/generation", "value": cluster.generation},
    ]
    if pool.replicas == 1:
        return [*tests, {"op": "remove", "path": place}]
    return [
        *tests,
        {"op": "replace", "path": f"{place}/replicas", "value": pool.replicas - 1},
        {"op": "add", "path": f"{place}/removedIds", "value": sorted([*pool.removed_ids, broker])},
    ]


def _describe_change(cluster: Cluster, pool: NodePool, broker: int) -> str:
    if pool.replicas == 1:
        return (
            f"delete the pool {pool.name} from spec.nodePools in the manifest of {cluster.name}, because the pool has "
            "no other node.\n"
        )
    return (
        f"change these two fields in the manifest of {cluster.name}, in one edit:\n\n"
        "  spec:\n"
        "    nodePools:\n"
        f"      - name: {format_output(pool.name, 'yaml').splitlines()[0]}\n"
        f"        replicas: {pool.replicas - 1}\n"
        f"        removedIds: {sorted([*pool.removed_ids, broker])}\n\n"
        "These values apply only to the current spec. If you remove another broker first, run this command again.\n"
    )


def _require_removable(cluster: Cluster, node: NodeStatus) -> NodePool:
    """The pool of a broker that a change of the spec can remove. Ends the command for any other node."""
    if (pool := find_pool(cluster, node)) is None:
        fail(f"{node.name} is no longer in the spec, so Sluice is already removing it")
    if Role.CONTROLLER in pool.roles:
        fail(
            f"{node.name} is a controller, and you can't choose which controller is removed, so nothing was changed. "
            f"You can lower the replicas of pool {pool.name}, which removes the nodes with the highest ids, or replace "
            "that pool with a new one. In both cases, an odd number of at least three controllers must remain"
        )
    if sum(other.replicas for other in cluster.spec.node_pools or () if Role.BROKER in other.roles) == 1:
        fail(f"{node.name} is the only broker of {cluster.name}, so it can't be removed. Add another broker first")
    return pool
