"""Observes the nodes for the restart gate, and carries out the one restart step that the gate allows."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from functools import cache
from typing import Any, Final

from sluice.api.body import MutableBody
from sluice.api.containers import OWN_CONTAINER
from sluice.api.node_restart import NodeRestartState
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import explain_missing_needs
from sluice.engine.cluster.step_values import ObservedCluster
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests import names, revision
from sluice.manifests.node import Node
from sluice.manifests.pods import container_of
from sluice.manifests.statefulset import files_of, revision_of
from sluice.plan.cluster.config.settings_in_effect import find_min_isr
from sluice.plan.cluster.nodes.kafka_container_status import kafka_status, serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState, PartitionState
from sluice.plan.cluster.nodes.termination_message import (
    read_full_disk,
    termination_message,
)
from sluice.plan.cluster.pods.external_pod_mutations import is_same_image
from sluice.plan.cluster.pods.pod_health import pod_health, unready_since
from sluice.plan.cluster.restarts.restart_gate import RestartNode
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import AdvanceNode
from sluice.plan.kafka_types import ClusterDescription, QuorumDescription, TopicPartition
from sluice.plan.topic.min_isr_changes import MIN_ISR

_SETTLE: Final = timedelta(seconds=60)
"""Time for followers to catch up after a restart, before a rolling restart that waits for them is called blocked."""

_TRIAL: Final = timedelta(seconds=30)
"""Time for the probe to warm up a restarted broker: about as long as DNS names are cached."""


def node_states(
    objects: ClusterObjects,
    nodes: Sequence[Node],
    desired: Mapping[int, MutableBody],
    ends: Mapping[str, datetime],
    now: datetime,
) -> list[NodeState]:
    """State of every node, compared with its desired StatefulSet (a broker without an address has none yet).

    ``ends``: end of the certificates with which nodes run, by the node's name.
    """
    return [_observe_node(objects, node, desired.get(node.id), ends.get(node.name), now) for node in nodes]


def _observe_node(
    objects: ClusterObjects, node: Node, wanted: MutableBody | None, certificate_end: datetime | None, now: datetime
) -> NodeState:
    """Describe a node's health, what is wrong with it (``trouble``), and why it has to restart (``why_stale``).

    ``wanted`` is the StatefulSet that it should have, or None if that can't be built yet. ``certificate_end`` is the
    expiry of the certificate that it runs with.
    """
    stateful_set = objects.get("StatefulSet", node.name)
    pod = objects.get("Pod", node.pod)
    recovery = objects.recoveries.get(node.name)
    health, trouble = pod_health(pod, now, recovery)
    is_ready = health is NodeHealth.READY
    is_stuck = health is NodeHealth.STUCK
    pod_blocked = health is NodeHealth.STARTING and node.name in objects.delays
    certificate_expired = is_ready and certificate_end is not None and certificate_end <= now
    lacks = explain_missing_needs(wanted, objects.absent)

    if wanted is None:
        trouble = "its address or its certificate isn't available yet"
    elif lacks and not is_ready:
        trouble = lacks
    elif certificate_expired:
        trouble = f"its certificate expired at {certificate_end:%Y-%m-%dT%H:%MZ}, so new connections to it fail"
    elif pod_blocked:
        trouble = objects.delays[node.name]
    elif pod is None and wanted["spec"].get("replicas") == 0:
        trouble = "it is stopped"
    elif pod is None and stateful_set is not None:
        trouble = f"it has no pod yet. If this persists, check the Events of StatefulSet {node.name}"

    stale = why_stale(pod or _template_of(stateful_set), wanted)
    # If the pod's deletion is refused, removing the mark of the restart would cause a write in every attempt.
    is_back = is_ready and stale is None and not (pod and is_restart_requested(objects, pod))
    return NodeState(
        id=node.id,
        name=node.name,
        controller=node.is_controller,
        broker=node.is_broker,
        health=health,
        why_stale=stale,
        trouble=trouble,
        disk_fails=is_stuck and termination_message(kafka_status(pod)).disk is not None,
        full_disk=read_full_disk(pod) if is_stuck else None,
        volume_deleting=_is_volume_deleting(objects, node),
        lacks=lacks,
        certificate_expired=certificate_expired,
        pod_blocked=pod_blocked,
        recovering=recovery is not None and recovery.recovering,
        restarting=_is_marked_as_restarting(stateful_set) and not is_back,
    )


def _template_of(stateful_set: MutableBody | None) -> MutableBody | None:
    template: MutableBody | None = (stateful_set or {}).get("spec", {}).get("template")
    return template


def _is_marked_as_restarting(stateful_set: MutableBody | None) -> bool:
    return stateful_set is not None and revision.is_restarting(stateful_set)


def _is_volume_deleting(objects: ClusterObjects, node: Node) -> bool:
    claim = objects.get("PersistentVolumeClaim", names.volume_claim(node.name))
    return claim is not None and "deletionTimestamp" in claim["metadata"]


def is_restart_requested(objects: ClusterObjects, pod: Mapping[str, Any]) -> bool:
    """Whether a user or a trial is waiting for this pod to go. The next pod has the same name, but another UID."""
    request, trial = objects.cluster.status.restart, objects.cluster.status.settings_trial
    is_waiting = request is not None and request.state is NodeRestartState.WAITING
    uids = [request.pod_uid if request and is_waiting else None, trial.outdated_pod if trial else None]
    return any(uid == pod["metadata"]["uid"] for uid in uids if uid)


def why_stale(pod: Mapping[str, Any] | None, desired: Mapping[str, Any] | None) -> str | None:
    """The reason to restart a pod (or template), compared with the desired StatefulSet; None if it is up to date."""
    if pod is None or desired is None or revision_of(pod) == revision_of(desired):
        return None
    template = desired["spec"]["template"]
    running, asked = [container_of(body, OWN_CONTAINER).get("image", "") for body in (pod, template)]
    if not is_same_image(asked, running):
        return f"change to image {asked}"
    changed = files_of(template) - files_of(pod)
    if any("-config-" in name for name in changed):
        return "the configuration has changed"
    if changed:
        return "the node's certificate or trusted CAs have changed"
    return "the pod template has changed"


def readiness_times(objects: ClusterObjects, nodes: Sequence[Node]) -> dict[str, datetime]:
    """The time of each node's last change of readiness, by the node's name."""
    ready_since = {}
    for node in nodes:
        pod = objects.get("Pod", node.pod)
        since = serving_since(pod) or unready_since(pod)
        if since is not None:
            ready_since[node.name] = since
    return ready_since


def has_recent_start(objects: ClusterObjects, nodes: Sequence[Node], now: datetime) -> bool:
    """Whether a node became ready so shortly ago that replicas may still be catching up."""
    return any(now - since < _SETTLE for since in readiness_times(objects, nodes).values())


def find_cold_brokers(members: Iterable[UpgradeNode], warmed: Mapping[int, datetime], now: datetime) -> dict[int, str]:
    """Names of brokers, by id, that have just come back, and that the probe hasn't warmed up since.

    A broker is slow at first: other brokers have to find its new address, and its code isn't compiled yet. Partitions
    that it led would make their writers wait. It gets half a minute at most, since the probe may fail.

    ``warmed``: when each broker was last warmed up.
    """
    cold = {}
    for member in members:
        node = member.node
        if not node.broker or node.drained or node.health is not NodeHealth.READY:
            continue
        if member.ready_since is None or now - member.ready_since >= _TRIAL:
            continue
        warmed_at = warmed.get(node.id)
        if warmed_at is None or warmed_at < member.ready_since:
            cold[node.id] = node.name
    return cold


async def write_template(
    objects: ClusterObjects, observed: ObservedCluster, step: RestartNode | AdvanceNode, now: datetime
) -> None:
    """Apply the StatefulSet of a node that is about to restart. The pod keeps running until it is deleted.

    Raises:
        UserError, WaitingError: as with `ClusterObjects.ensure`.
    """
    node = next(node for node in observed.desired.nodes if node.id == step.node.id)
    stateful_set = observed.view.bodies[node.id]
    present = objects.get("StatefulSet", node.name)
    if isinstance(step, AdvanceNode) and present is not None:
        member = next(member for member in observed.view.members if member.node.id == node.id)
        # Record how the node was doing before its upgrade. If an earlier, unfinished change (`superseded`) has broken
        # it or made it lag, its state from before that change counts, because a rollback returns to that revision.
        worked_before_earlier_change = member.superseded and member.worked and not member.obstacle
        worked = step.node.health is NodeHealth.READY or worked_before_earlier_change
        lagged = member.lagged if member.superseded else step.lags
        target = observed.desired.stateful_sets[node.id]
        stateful_set = revision.upgraded_revision(target, present, now, worked=worked, lagged=lagged)
    if stateful_set is not present and (step.node.health is NodeHealth.READY or step.node.restarting):
        stateful_set = revision.mark_restarting(stateful_set)
    await objects.ensure(stateful_set)


async def delete_previous_pod(objects: ClusterObjects, name: str) -> None:
    """Delete the pod of the node with this name, if it isn't made from the node's template."""
    stateful_set = objects.get("StatefulSet", name)
    pod = objects.get("Pod", names.pod(name))
    # The StatefulSet's update strategy is OnDelete, so Kubernetes applies a new template only when the pod is deleted.
    if stateful_set is not None and pod is not None and revision_of(pod) != revision_of(stateful_set):
        await objects.delete(pod)


async def read_kafka_state(admin: KafkaAdmin) -> KafkaState:
    """State of Kafka at this moment.

    Raises:
        KafkaError: Kafka doesn't answer.
    """
    description, quorum = await asyncio.gather(admin.describe_cluster(), admin.describe_quorum())
    return await kafka_state(KafkaSnapshot(admin), description, quorum)


async def kafka_state(
    snapshot: KafkaSnapshot, description: ClusterDescription, quorum: QuorumDescription
) -> KafkaState:
    """Build the state of Kafka from which Sluice decides whether a broker may be restarted or evicted.

    It lists only the partitions that a restart may disturb: those that are moving, have a replica that is out of sync
    or isn't serving, or have no more replicas than their minimum ISR.
    """
    topics = await snapshot.topics()
    moving = await snapshot.reassignments()
    configs = await snapshot.admin.describe_topic_configs(dict.fromkeys(topics, (MIN_ISR,)))
    default = (await snapshot.admin.describe_broker_defaults()).get(MIN_ISR)
    serving = frozenset(broker.id for broker in description.active_brokers)
    shared: dict[frozenset[int], frozenset[int]] = {}

    @cache
    def as_set(brokers: tuple[int, ...]) -> frozenset[int]:
        """Equal sets are shared: when a zone is down, all of 100,000 partitions may be listed."""
        return shared.setdefault(frozenset(brokers), frozenset(brokers))

    partitions = []
    async for name, topic in iterate_cooperatively(topics.items()):
        min_isr = find_min_isr(configs.get(name, {}).get(MIN_ISR), default)
        for partition in topic.partitions:
            replicas = as_set(partition.replicas)
            isr = as_set(partition.isr)
            place = TopicPartition(name, partition.id)
            move = moving.get(place)
            if move or replicas != isr or len(replicas) <= min_isr or not replicas <= serving:
                staying = replicas.difference(move.removing) if move else replicas
                adding = as_set(move.adding if move else ())
                state = PartitionState(
                    name=place,
                    replicas=replicas,
                    isr=isr,
                    min_isr=min_isr,
                    staying=staying,
                    adding=adding,
                    leader=partition.leader,
                )
                partitions.append(state)
    return KafkaState(serving, quorum, partitions)
