"""Sets and lifts the cordons of brokers that are being drained, as `sluice.plan.replicas.cordons` decides."""

import logging
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from sluice.api.body import spec_of
from sluice.engine.cluster.broker_overrides import remove_through_controllers
from sluice.engine.cluster.objects import ClusterObjects, stopped_node_ids
from sluice.engine.cluster.step_values import KafkaView, ObservedCluster
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests import names
from sluice.plan.cluster.config.needed_brokers import find_needed_brokers
from sluice.plan.replicas import cordons
from sluice.plan.replicas.cordons import CordonCandidates, NeededBrokers

_LOG = logging.getLogger(__name__)

UncordonStopped = Callable[[Context, ConnectionSettings, Sequence[str], int], Awaitable[None]]
"""Lifts the cordon of a broker that is down, through the controllers with these addresses."""

uncordon_through_controllers: UncordonStopped = partial(remove_through_controllers, keys=list(cordons.LIFT))
"""The broker then starts without a cordon. Until it does, the controllers go by its last heartbeat."""


@dataclass
class CordonResult:
    """The cordons after one reconciliation.

    Attributes:
        cordoned: brokers that have Sluice's cordon.
        why_not: the reasons why other draining brokers don't have it.
        kept: the errors because of which brokers still have a cordon that should be lifted.
        lifted: brokers whose cordon was lifted just now. The controllers learn of that a moment later.
    """

    cordoned: set[int] = field(default_factory=set)
    why_not: dict[int, str] = field(default_factory=dict)
    kept: dict[int, str] = field(default_factory=dict)
    lifted: set[int] = field(default_factory=set)


class BrokerCordons:
    """Brings Sluice's cordons in line with the drains. It sends no request unless a cordon has to change."""

    def __init__(self, context: Context, uncordon_stopped: UncordonStopped) -> None:
        self._context = context
        self._uncordon_stopped = uncordon_stopped

    async def sync(
        self,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        admin: KafkaAdmin,
        draining: frozenset[int],
        keeping: Collection[int] = (),
    ) -> CordonResult:
        """Cordon the ``draining`` brokers, so that they get no new partitions, and lift Sluice's other cordons.

        A draining broker remains open if the cluster can't do without it, and the result has the reason. ``keeping``
        are the brokers in the new replica lists of the moves that begin now.
        """
        current = kafka.cordons
        result = CordonResult()
        if draining:
            candidates = _list_candidates(observed, kafka, draining, frozenset(keeping))
            result.why_not = cordons.explain_open_brokers(candidates, current, self._find_need(objects, observed))
        wanted = draining - result.why_not.keys()
        for broker in sorted(current.marked - wanted):
            await _lift(result, broker, admin.alter_broker_configs(cordons.LIFT, broker=broker))
        for broker in sorted(wanted):
            try:
                if broker not in current.cordoned:
                    await admin.alter_broker_configs(cordons.SET, broker=broker)
                result.cordoned.add(broker)
            except KafkaError as error:  # a drain also works without a cordon
                result.why_not[broker] = f"Kafka didn't accept the cordon: {error.message}"
        await self._sync_stopped(objects, observed, kafka, admin, draining, result)
        return result

    async def _sync_stopped(
        self,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        admin: KafkaAdmin,
        draining: frozenset[int],
        result: CordonResult,
    ) -> None:
        """Handle the cordons of the brokers that couldn't be asked for their settings, and update ``result`` in place.

        A broker that the status shows as cordoned keeps its cordon while it is being drained. The cordons of all
        others, and of brokers that were stopped for their removal, are lifted through the controllers.
        """
        desired = observed.desired
        recorded = {id_ for id_, drain in observed.drains.statuses.items() if drain.cordoned}
        # These cordons have to be lifted before the brokers are unregistered, because Kafka then keeps their settings
        # and accepts no change. The status isn't trusted here, because the operator may have died before it recorded
        # one.
        removed = desired.leaving & stopped_node_ids(objects) & {broker.id for broker in kafka.brokers}
        for broker in sorted((recorded | removed) - kafka.cordons.asked):
            if broker in draining and broker not in removed:
                result.cordoned.add(broker)
                del result.why_not[broker]
            else:
                addresses = _list_controllers(objects, observed, kafka)
                await _lift(result, broker, self._uncordon_stopped(self._context, admin.settings, addresses, broker))

    def _find_need(self, objects: ClusterObjects, observed: ObservedCluster) -> NeededBrokers:
        topics = []
        for body in self._context.index.of_cluster(objects.cluster.key, "Topic"):
            replicas = spec_of(body).get("replicas")
            if isinstance(replicas, int):
                topics.append((body["metadata"]["name"], replicas))
        spec = objects.cluster.spec
        return find_needed_brokers(spec.config, observed.desired.count_brokers_for_defaults(spec), topics)


async def _lift(result: CordonResult, broker: int, request: Awaitable[None]) -> None:
    try:
        await request
        result.lifted.add(broker)
    except KafkaError as error:
        _LOG.info("can't lift the cordon of broker %d yet: %s", broker, error.message)
        result.cordoned.add(broker)
        result.why_not.pop(broker, None)
        result.kept[broker] = error.message


def read_racks(observed: ObservedCluster, kafka: KafkaView) -> Mapping[int, str]:
    """The rack of each broker that has one. The spec counts before the rack that a broker has registered with."""
    racks = {broker.id: broker.rack for broker in kafka.brokers if broker.rack}
    return racks | {node.id: node.rack for node in observed.desired.nodes if node.rack}


def _list_candidates(
    observed: ObservedCluster, kafka: KafkaView, draining: frozenset[int], keeping: frozenset[int]
) -> CordonCandidates:
    racks = read_racks(observed, kafka)
    desired = observed.desired
    spec_racks = frozenset(racks[id_] for id_ in desired.staying if id_ in racks)
    return CordonCandidates(draining, desired.broker_ids - draining, racks, spec_racks, keeping)


def _list_controllers(objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView) -> list[str]:
    """Addresses of the controllers' listeners, that of the active controller first."""
    cluster = objects.cluster
    active = kafka.votes.quorum.leader_id if kafka.votes is not None else None
    nodes = sorted((node for node in observed.view.nodes if node.controller), key=lambda node: node.id != active)
    return [f"{names.node_host(cluster.name, cluster.namespace, node.name)}:{names.CONTROLLER_PORT}" for node in nodes]
