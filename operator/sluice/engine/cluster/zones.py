"""Finds the zones of nodes' volumes, and records each node's zone on its claim.

The claim outlives the StatefulSet and the MessagingCluster, and is part of every backup. So the record is enough while
the node runs, and PersistentVolumes and Nodes, which not every installation may read, are seldom needed.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.body import MutableBody, annotations_of, labels_of, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec, NodePool
from sluice.api.reading import read
from sluice.engine.cluster.objects import KINDS, ClusterObjects
from sluice.engine.runtime.kubernetes_node_labels import MachineCache
from sluice.engine.runtime.reconciler import Context
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests import labels, names
from sluice.manifests.first_start import find_machine_spread
from sluice.manifests.node import Node
from sluice.manifests.statefulset import revision_of
from sluice.plan.cluster.nodes import zones
from sluice.plan.cluster.nodes.desired_kafka_nodes import NodesToRun
from sluice.plan.cluster.nodes.identity import first_id_of
from sluice.plan.cluster.nodes.zones import NodeLocation
from sluice.plan.cluster.pods.pod_health import explain_unschedulable
from sluice.plan.problem import Problem

_LOG = logging.getLogger(__name__)

_CLAIM: Final = "PersistentVolumeClaim"
_REVISION: Final = "controller-revision-hash"
_ADMISSION_SECONDS: Final = 3.0
_SCHEDULING_TIME: Final = timedelta(seconds=30)
"""Time for the scheduler to try a pod again whose volume has just been bound."""

GetObject = Callable[[str, str], MutableBody | None]
"""Returns an object of the cluster by its kind and name."""


async def place_nodes(
    context: Context, objects: ClusterObjects, planned: NodesToRun, existing: Collection[int]
) -> tuple[NodesToRun, list[Problem]]:
    """Add each node's zone and default spread to the plan. Also return the problems of pools' ``zones``."""
    locations = {
        node.id: await _locate(objects.kube, context.machines, objects.get, node, context.clock())
        for node in planned.nodes
        if node.pool.zones
    }
    planned, problems = zones.assign_zones(planned, locations, existing)
    for node in planned.nodes:
        claim = _get_claim(objects.get, node)
        is_placed = node.zone is not None and node.pool.name not in problems
        if is_placed and claim is not None and _read_record(claim) != node.zone:
            with objects.attempt():
                await objects.patch(claim, {"metadata": {"annotations": {labels.ZONE_ANNOTATION: node.zone}}})
    nodes = [
        replace(node, spreads=_is_spread(objects, node), awaits_volume=_awaits_first_volume(objects, node))
        for node in planned.nodes
    ]
    return replace(planned, nodes=nodes), list(problems.values())


def _awaits_first_volume(objects: ClusterObjects, node: Node) -> bool:
    """A node whose volume is replaced doesn't count: its replicas are missing, so it mustn't wait for a machine."""
    pod = _get_template(objects.get, node)
    is_new = pod is None or find_machine_spread(pod) is not None
    return is_new and not spec_of(objects.get(_CLAIM, node.volume_claim) or {}).get("volumeName")


async def end_first_starts(objects: ClusterObjects, now: datetime) -> None:
    """Delete or relabel the pods that have the constraint of a first start, although their StatefulSet has lost it.

    An unschedulable pod is deleted, because the constraint may rule out its volume's machine. Any other pod gets the
    label of the latest template, or Kubernetes would report an unfinished update, with alerts, until the node restarts.
    """
    for stateful_set in objects.all("StatefulSet"):
        name = names.pod(stateful_set["metadata"]["name"])
        pod = objects.get("Pod", name)
        if pod is None or not find_machine_spread(pod) or find_machine_spread(stateful_set["spec"]["template"]):
            continue
        age = now - datetime.fromisoformat(pod["metadata"]["creationTimestamp"])
        latest = status_of(stateful_set).get("updateRevision")
        if explain_unschedulable(pod) is not None and age >= _SCHEDULING_TIME:
            await objects.discard(pod)
        elif latest and latest != labels_of(pod).get(_REVISION) and revision_of(pod) == revision_of(stateful_set):
            patch = {"metadata": {"uid": pod["metadata"]["uid"], "labels": {_REVISION: latest}}}
            try:
                await objects.kube.patch("v1", "Pod", objects.cluster.namespace, name, patch)
            except KubeError as error:  # Kafka doesn't depend on the label, and the next reconciliation tries again
                _LOG.info("Kubernetes still counts pod %s as outdated: %s", name, error)


def _is_spread(objects: ClusterObjects, node: Node) -> bool:
    """Whether a node has the default spread, or is new. Adding it later would restart a node that can't move anyway."""
    pod = _get_template(objects.get, node)
    return pod is None or labels.SPREAD_ANNOTATION in annotations_of(pod)


def _get_template(get: GetObject, node: Node) -> MutableBody | None:
    """A node's pod template, or its pod if somebody has deleted only the StatefulSet."""
    stateful_set = get("StatefulSet", node.name)
    return get("Pod", node.pod) if stateful_set is None else stateful_set["spec"]["template"]


def _get_claim(get: GetObject, node: Node) -> MutableBody | None:
    claim = get(_CLAIM, node.volume_claim)
    return None if claim is None or "deletionTimestamp" in claim["metadata"] else claim


def _read_record(claim: MutableBody) -> str | None:
    return (claim["metadata"].get("annotations") or {}).get(labels.ZONE_ANNOTATION) or None


async def _locate(kube: Kube, machines: MachineCache, get: GetObject, node: Node, now: datetime) -> NodeLocation:
    """Find the zone that is recorded for a node, and the zones in which its volume can be used.

    The record is trusted if it is one of the pool's zones and the pod isn't unschedulable. Otherwise the node affinity
    of the PersistentVolume decides, if Sluice can read it. ``volume_zones`` remains None if the node has no volume yet,
    or one that works everywhere.
    """
    claim = _get_claim(get, node)
    template = _get_template(get, node)
    required = zones.find_required_zone(template or {}, node.pool.rack_topology_key)
    recorded = (_read_record(claim) if claim else None) or required
    location = NodeLocation(recorded, required, has_stateful_set=template is not None)
    if claim is None or not (volume_name := claim["spec"].get("volumeName")):
        return location
    as_recorded = replace(location, volume_zones=frozenset(filter(None, [recorded])))
    # A volume can be elsewhere than recorded: after a restore, or if its class creates it before the pod is scheduled.
    if recorded in (node.pool.zones or ()) and explain_unschedulable(get("Pod", node.pod)) is None:
        return as_recorded
    try:
        volume = await kube.get("v1", "PersistentVolume", None, volume_name)
    except ForbiddenError:
        volume = None
    if volume is None:
        return as_recorded
    terms = zones.list_volume_terms(volume)
    if not terms:
        return location
    known = await machines.read(now, fresh=recorded is None) or {}
    return replace(location, volume_zones=zones.find_volume_zones(terms, node.pool, recorded, known.values()))


async def check_zones(
    kube: Kube, body: Mapping[str, Any], old: Mapping[str, Any] | None, now: datetime
) -> tuple[list[str], list[str]]:
    """Check new and changed ``zones`` against the volumes during admission; return refusals and warnings.

    A new MessagingCluster gets only warnings, so that a backup tool can always restore it.
    """
    before = _read_pools(old or {})
    changed = [
        pool
        for name, pool in _read_pools(body).items()
        if pool.zones and (name not in before or _describe_zones(before[name]) != _describe_zones(pool))
    ]
    if not changed or "deletionTimestamp" in body["metadata"]:
        return [], []
    try:
        async with asyncio.timeout(_ADMISSION_SECONDS):
            refusals = await _list_refusals(kube, body["metadata"]["namespace"], body["metadata"]["name"], changed, now)
    except KubeError, TimeoutError:
        return [], [
            "Sluice couldn't compare zones with the existing volumes during admission: check the cluster's Ready "
            "condition for the result"
        ]
    return ([], refusals) if old is None else (refusals, [])


async def _list_refusals(kube: Kube, namespace: str, cluster: str, pools: list[NodePool], now: datetime) -> list[str]:
    """The reasons why the pools' existing nodes don't fit the pools' zones."""
    kinds = (_CLAIM, "StatefulSet", "Pod")
    ours = labels.nodes_selector(cluster)
    claims, stateful_sets, pods = await asyncio.gather(
        *(kube.list(KINDS[kind], kind, namespace, ours) for kind in kinds)
    )
    by_kind_and_name = {(body["kind"], body["metadata"]["name"]): body for body in [*claims, *stateful_sets, *pods]}
    machines = MachineCache(kube)
    refusals = []

    def get(kind: str, name: str) -> MutableBody | None:
        return by_kind_and_name.get((kind, name))

    for pool in pools:
        claim_labels = [claim["metadata"]["labels"] for claim in claims]
        existing_ids = sorted(int(each[labels.NODE_ID]) for each in claim_labels if each.get(labels.POOL) == pool.name)
        staying_ids = [id_ for id_ in existing_ids if id_ in pool.node_ids(first_id_of(id_))]
        nodes = [Node(cluster=cluster, namespace=namespace, pool=pool, id=id_) for id_ in staying_ids]
        locations = await asyncio.gather(*(_locate(kube, machines, get, node, now) for node in nodes))
        refusals += zones.list_zone_refusals(pool, zip(nodes, locations, strict=True))
    return refusals


def _read_pools(body: Mapping[str, Any]) -> dict[str, NodePool]:
    try:
        return {pool.name: pool for pool in read(MessagingClusterSpec, spec_of(body))[0].node_pools or ()}
    except ValidationError:  # other checks report it
        return {}


def _describe_zones(pool: NodePool) -> tuple[str, frozenset[str]]:
    return pool.rack_topology_key, frozenset(pool.zones or ())
