"""Applies the objects that a cluster's nodes depend on, and then observes the nodes.

Later steps rely on this one: identity, keys, Services, volumes and files exist before a node that needs them.
"""

import dataclasses
from datetime import datetime

from sluice.api.cluster import NodeStatus
from sluice.api.containers import OWN_CONTAINER
from sluice.api.reasons import Reason
from sluice.engine.cluster.controllers import old_controllers, wanted_controllers
from sluice.engine.cluster.encryption import NO_VOLUMES, assess_encryption
from sluice.engine.cluster.identity import ensure_identity
from sluice.engine.cluster.keys.broker_certificate_secrets import ShakeHands
from sluice.engine.cluster.keys.node_certificate_modes import NodeKeys, node_keys
from sluice.engine.cluster.log_levels import write_log_levels
from sluice.engine.cluster.nodes import NodeBuilder, hash_upgrade_target, nodes_present
from sluice.engine.cluster.objects import ClusterObjects, record_identity, stopped_node_ids
from sluice.engine.cluster.removed_ids import accept_removed_ids
from sluice.engine.cluster.replicas.reassignment import wanted_transfers
from sluice.engine.cluster.step_values import DesiredNodes, KeysView, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.decision import restart_permission, view_revisions
from sluice.engine.cluster.upgrade.restarts import has_recent_start
from sluice.engine.cluster.zones import place_nodes
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.kube.object_events import list_events
from sluice.manifests import names, revision
from sluice.manifests.pods import own_needs_of
from sluice.manifests.statefulset import files_of, revision_of
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.config.broker_config import config_problem
from sluice.plan.cluster.nodes.desired_kafka_nodes import (
    NEW_CA_NOT_TRUSTED,
    ROLLED_BACK_UPGRADE,
    long_names_problem,
    plan_nodes,
    without_new_nodes,
    without_successors,
)
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.nodes.kafka_version import target_version
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.pods.pod_health import pod_health
from sluice.plan.cluster.storage.shared_file_systems import measure_claim
from sluice.plan.cluster.upgrade import node_revisions
from sluice.plan.login_classes import wants_keys
from sluice.plan.maintenance_windows import list_window_errors
from sluice.plan.pod_start_problems import explain_wait, find_refusal, is_late
from sluice.plan.problem import Problem
from sluice.plan.replicas import broker_removal_and_transfers
from sluice.plan.replicas.drains import read_drain_requests


async def observe_cluster(context: Context, objects: ClusterObjects, shake: ShakeHands) -> ObservedCluster:
    """Apply the identity, keys, Services, volumes and files, then observe the nodes. No node is (re)started.

    Raises:
        UserError: the identity is damaged, or Kubernetes refuses an object of a cluster that has no nodes yet.
    """
    cluster = objects.cluster
    encryption = await assess_encryption(objects)
    cluster_identity = await ensure_identity(context, objects)
    with objects.attempt():
        await write_log_levels(objects)

    # Decide which nodes the spec asks for.
    version, version_problem = target_version(cluster.spec, cluster_identity)
    present = nodes_present(objects)
    accepted = await accept_removed_ids(context, cluster, cluster_identity.pools, present)
    planned = plan_nodes(
        cluster.name, cluster.namespace, accepted.pools, cluster_identity.pools, present, stopped_node_ids(objects)
    )
    name_problem = long_names_problem(cluster.name, planned.nodes)
    if name_problem is not None:
        raise UserError(name_problem.reason, name_problem.message)

    # Leave out the new nodes that can't be created yet.
    keys = node_keys(context, objects, cluster_identity, shake)
    with objects.attempt() as authorities:
        await keys.ensure_authorities()
    has_authorities = not authorities.failed
    target = hash_upgrade_target(cluster.spec, version, context.settings)
    if cluster_identity.bootstrapped and node_revisions.needs_rollback(cluster.status.upgrade, target):
        planned, postponement_problem = without_new_nodes(planned, present, ROLLED_BACK_UPGRADE)
    elif not keys.settled and has_authorities:
        planned, postponement_problem = without_new_nodes(planned, present, NEW_CA_NOT_TRUSTED)
    elif any(encryption.refuses(node) for node in planned.nodes if node.id not in present):
        planned, postponement_problem = without_new_nodes(planned, present, NO_VOLUMES)
    else:
        controllers_to_replace = old_controllers(objects, wanted_controllers(planned.nodes, planned.leaving))
        planned, postponement_problem = without_successors(
            planned, present, controllers_to_replace, cluster_identity.format_version
        )

    # Apply the objects that the nodes need.
    planned, zone_problems = await place_nodes(context, objects, planned, present)
    builder = NodeBuilder(context, objects, cluster_identity, keys, encryption)
    desired = await builder.build(planned, version, has_authorities=has_authorities)

    possible_problems = [
        config_problem(cluster.spec.config),
        version_problem,
        *encryption.problems,
        *zone_problems,
        postponement_problem,
    ]
    problems = [problem for problem in possible_problems if problem is not None]
    problems += accepted.problems
    # Invalid windows can be stored if the webhook was down when they were applied.
    problems += [Problem(Reason.INVALID_SPEC, why) for why in list_window_errors(cluster.spec.maintenance_windows)]

    now = context.clock()
    objects.delays = await explain_delays(objects, now)
    leaving_brokers = desired.leaving & desired.broker_ids
    drains = read_drain_requests(cluster.annotations, cluster.status.nodes, desired.staying, leaving_brokers)
    view = _observe_nodes(context, objects, cluster_identity, desired, target, keys)
    recorded_keys = KeysView(status=cluster.status.keys, first_expiry=cluster.status.first_expiry)
    return ObservedCluster(
        identity=cluster_identity,
        version=version,
        desired=desired,
        view=_mark_drained(view, drains.accepted),
        leftover=_leftover_brokers(context, objects, desired),
        transfers=wanted_transfers(cluster, objects, desired.staying, desired.leaving, drains),
        away=broker_removal_and_transfers.away_since(cluster.status.nodes, desired.staying, None, now),
        settling=has_recent_start(objects, desired.nodes, now),
        problems=[*problems, *desired.problems],
        keys=keys.view() if has_authorities else recorded_keys,
        has_authorities=has_authorities,
        drains=drains,
        removed_ids=accepted.removed_ids,
        claims=_measure_claims(objects, desired),
    )


def _measure_claims(objects: ClusterObjects, desired: DesiredNodes) -> dict[int, int]:
    node_names = {node.id: node.name for node in desired.nodes}
    node_names |= {node.id: node.name for node in desired.leftover}
    claims = {node: objects.get("PersistentVolumeClaim", names.volume_claim(name)) for node, name in node_names.items()}
    return {node: measure_claim(claim) for node, claim in claims.items() if claim is not None}


async def ensure_nodes(objects: ClusterObjects, observed: ObservedCluster) -> ObservedCluster:
    """Create new nodes' StatefulSets, and repair those of up-to-date nodes. No running node goes down by this.

    A StatefulSet that was scaled to 0 is scaled up again, with the revision that it should have now.
    """
    stopped_ids = stopped_node_ids(objects)
    for node in (member.node for member in observed.view.members):
        body = observed.view.bodies.get(node.id)
        # The StatefulSet is written only if none of the volumes, ConfigMaps and Secrets for its pod is missing.
        if body is not None and own_needs_of(body).isdisjoint(objects.absent):
            # On a dead machine, a previous pod stays for ever. Its StatefulSet must still lose an outdated way back.
            has_template = revision_of(objects.get("StatefulSet", node.name)) == revision_of(body)
            restarts_nothing = node.why_stale is None or has_template or node.id in stopped_ids
            if restarts_nothing:
                with objects.attempt(node.name, creates_node=True):
                    await objects.ensure(body)
        awaits_address = node.id in observed.desired.addresses.incomplete and not objects.has_failed(node.name)
        if objects.get("StatefulSet", node.name) is None and not awaits_address:
            objects.delays = {**objects.delays, node.name: "Sluice can't create it yet"}

    # Record the Kafka version once the nodes run it.
    identity = observed.identity
    with objects.attempt():
        if observed.version != identity.version and observed.view.runs_version(observed.version):
            identity = await record_identity(objects, dataclasses.replace(identity, version=observed.version))
        identity = await note_logins(objects, identity, observed.view)
    return dataclasses.replace(observed, identity=identity)


def _observe_nodes(
    context: Context,
    objects: ClusterObjects,
    found: ClusterIdentity,
    desired: DesiredNodes,
    target: str,
    keys: NodeKeys,
) -> NodesView:
    """Observe the nodes and the revision that each must run, and decide whether changes skip the staged upgrade.

    ``found`` is the cluster's identity, and ``target`` is the hash of the spec and the Sluice release. ``at_once``
    applies a change of the spec to all nodes without a canary, and ``releases_too`` does that for a new release.
    """
    cluster = objects.cluster
    now = context.clock()
    latest = cluster.status.upgrade
    is_any_node_ready = any(
        pod_health(objects.get("Pod", node.pod), now)[0] is NodeHealth.READY for node in desired.nodes
    )
    # If no node is ready, or the cluster has never formed its quorum, a canary has nothing to protect.
    at_once = not node_revisions.is_upgrade_in_charge(latest, target) and not (found.bootstrapped and is_any_node_ready)
    return view_revisions(
        objects,
        desired.nodes,
        desired.stateful_sets,
        latest,
        target,
        keys.node_expiry,
        now,
        leaving=desired.leaving,
        at_once=at_once,
        # A new Sluice release is no change of the spec: a cluster that was only scaled to 0 works without it.
        releases_too=at_once and (not found.bootstrapped or restart_permission(cluster, now).forced),
    )


def _mark_drained(view: NodesView, drained: frozenset[int]) -> NodesView:
    members = [
        dataclasses.replace(member, node=dataclasses.replace(member.node, drained=member.node.id in drained))
        for member in view.members
    ]
    return dataclasses.replace(view, members=members)


def _leftover_brokers(context: Context, objects: ClusterObjects, desired: DesiredNodes) -> list[NodeStatus]:
    """Status entries of nodes that the spec no longer has. They get no updates, so they count as current."""
    return [
        NodeStatus(
            id=node.id,
            name=node.name,
            pool=node.pool,
            ready=pod_health(objects.get("Pod", names.pod(node.name)), context.clock())[0] is NodeHealth.READY,
            current=True,
        )
        for node in desired.leftover
    ]


async def explain_delays(objects: ClusterObjects, now: datetime) -> dict[str, str]:
    """Reasons, from Kubernetes Events, why nodes' pods are missing or late to start, by node name."""
    delays = {}
    for stateful_set in objects.all("StatefulSet"):
        name = stateful_set["metadata"]["name"]
        pod = objects.get("Pod", names.pod(name))
        if pod is None and stateful_set["spec"].get("replicas"):
            if refusal := find_refusal(await list_events(objects.kube, stateful_set)):
                delays[name] = f"Kubernetes rejected its pod: {refusal} (retried at intervals of up to 17 minutes)"
        elif pod is not None and is_late(pod, OWN_CONTAINER, now):
            delays[name] = f"its pod {explain_wait(pod, OWN_CONTAINER, await list_events(objects.kube, pod))}"
    return delays


async def note_logins(objects: ClusterObjects, known: ClusterIdentity, view: NodesView) -> ClusterIdentity:
    """Set ``logins`` in the identity once all nodes, and their rollback revisions, have `LOGIN_CLASSES`."""
    cluster = objects.cluster
    if known.logins:
        return known
    arrived = wants_keys(cluster) and view.at_rest and view.ready and _all_nodes_have_logins(objects)
    if arrived or cluster.status.logins:  # (an identity that was lost, and created again from the volumes)
        return await record_identity(objects, dataclasses.replace(known, logins=True))
    return known


def _all_nodes_have_logins(objects: ClusterObjects) -> bool:
    nodes = [*objects.all("StatefulSet"), *objects.all("Pod")]
    configured = {
        body["metadata"]["name"]
        for body in objects.all("ConfigMap")
        if broker_config.has_logins((body.get("data") or {}).get("server.properties", ""))
    }
    return bool(nodes) and all(
        configured & files_of(template) for node in nodes for template in revision.templates_of(node)
    )
