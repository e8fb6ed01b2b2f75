"""Moves replicas off brokers that are being removed and onto new brokers, and adds replicas to internal topics."""

import asyncio
import dataclasses
import logging
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

from sluice.api.body import MutableBody
from sluice.api.cluster import NodeStatus
from sluice.api.objects import Cluster, Key
from sluice.api.placement import Rebalance, Transfer
from sluice.api.reasons import Reason
from sluice.api.topic import DeletionPolicy
from sluice.engine.cluster.controllers import observe_departure
from sluice.engine.cluster.eviction_lock import block_evictions
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.replicas.cordons import (
    BrokerCordons,
    CordonResult,
    UncordonStopped,
    read_racks,
    uncordon_through_controllers,
)
from sluice.engine.cluster.replicas.drains import (
    CheckedDrains,
    add_drains,
    check_drains,
    explain_closed_brokers,
    list_givers,
    publish_drain_events,
)
from sluice.engine.cluster.replicas.internal_topics import InternalTopics, alter_all_topic_configs
from sluice.engine.cluster.replicas.rebalance_runs import RebalanceRuns, RebalanceTurn
from sluice.engine.cluster.replicas.traffic_meter import TrafficMeter
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, ObservedCluster, ReplicaProgress
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels, lost_broker_replica_records, names
from sluice.plan.cluster.nodes.controllers import LeavingControllers
from sluice.plan.cluster.storage.volume_limits import group_growing_nodes
from sluice.plan.kafka_types import Broker, TopicPartition
from sluice.plan.replicas import broker_removal_and_transfers, throttles
from sluice.plan.replicas.broker_removal_and_transfers import LeavingBroker, RemovalStep, next_removal_step
from sluice.plan.replicas.disk_limit import limit_percent, measure_disks
from sluice.plan.replicas.drains import DrainRequests, list_annotated_brokers
from sluice.plan.replicas.move_selection import PlacementBrokers, Placements
from sluice.plan.replicas.reassignment_steps import (
    ObservedReplicas,
    ReassignmentStep,
    describe_postponed,
    find_lasting_shortage,
    plan_reassignment,
)
from sluice.plan.replicas.rebalance_admission import read_rebalance_token
from sluice.plan.text import join_some, name_items

_LOG = logging.getLogger(__name__)

_BEGINS: Final = {
    Transfer.DRAINING: "{} is no longer in the spec, and will be removed as soon as other nodes have taken over its "
    "work",
    Transfer.FILLING: "{} is new, so Sluice is moving a share of the existing replicas to it",
    Transfer.REPLACED: "{} has been unavailable for too long, so Sluice is recreating its replicas on other brokers",
}
_ENDS: Final = {
    Transfer.FILLING: "{} has received its share of replicas",
    Transfer.REPLACED: "{} is available again, and its replicas have moved back to it",
}
_RETURNS: Final = "{} is no longer being drained, so Sluice is moving a share of the existing replicas to it"

_SHARES: Final = (Transfer.FILLING, Transfer.BALANCING)
"""Transfers in which a broker receives its share of the replicas."""
_GOES: Final = (RemovalStep.STOP, RemovalStep.UNREGISTER, RemovalStep.DELETE)


def wanted_transfers(
    cluster: Cluster, objects: ClusterObjects, staying: Collection[int], leaving: Collection[int], drains: DrainRequests
) -> dict[int, Transfer]:
    """Decide which brokers are drained, replaced, filled or balanced, from status, spec and annotations."""
    before = cluster.status.nodes
    token = read_rebalance_token(cluster)
    balance = broker_removal_and_transfers.needs_rebalance(before, token, cluster.status.rebalance)
    return broker_removal_and_transfers.plan_transfers(
        before, staying, leaving, read_placements(objects), cluster.spec.rebalance, balance=balance, drains=drains
    )


_STILL_HAS_RECORDS: Final = (
    "The volume still has the records that the broker stored when it stopped, and neither retention nor an Erasure "
    "removes them"
)


@dataclass(frozen=True, kw_only=True)
class _MovePass:
    """The state of a cluster in a reconciliation in which Kafka responds and replicas may have to move."""

    cluster: Cluster
    objects: ClusterObjects
    observed: ObservedCluster
    kafka: KafkaView
    snapshot: KafkaSnapshot
    decided: NodeDecision
    drains: CheckedDrains


@dataclass(frozen=True)
class _StartedMoves:
    """The ``step`` that was planned from the replicas in ``placed``, and what became of it in Kafka."""

    turn: RebalanceTurn
    placed: ObservedReplicas
    step: ReassignmentStep
    cordons: CordonResult
    rejected: Mapping[TopicPartition, KafkaError]


class ReplicaMover:
    """Moves replicas off brokers that go or are gone, back to those that return, and to new ones.

    Planning for all partitions is costly, so this is done only while a move is needed or throttles are left.
    """

    def __init__(self, context: Context, uncordon_stopped: UncordonStopped = uncordon_through_controllers) -> None:
        self._context = context
        self._internal_topics = InternalTopics(context)
        self._cordons = BrokerCordons(context, uncordon_stopped)
        self.meter = TrafficMeter(context)
        self._rebalances = RebalanceRuns(context, self.meter)

    async def advance(
        self,
        cluster: Cluster,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        decided: NodeDecision,
    ) -> ReplicaProgress:
        """Add replicas to internal topics that have too few, and take the next step in moving replicas."""
        internal_topic_waits: list[str] = []
        if kafka.snapshot is not None and kafka.answers and decided.may_move(kafka.gone):
            try:
                brokers = observed.desired.count_brokers(cluster.spec)
                internal_topic_waits = await self._internal_topics.advance(
                    cluster, brokers, await kafka.snapshot.topics()
                )
            except (KafkaError, ClusterNotReadyError) as error:
                internal_topic_waits = [error.message]
        replicas = await self._move(cluster, objects, observed, kafka, decided)
        return dataclasses.replace(replicas, waits=[*replicas.waits, *internal_topic_waits])

    async def _move(
        self,
        cluster: Cluster,
        objects: ClusterObjects,
        observed: ObservedCluster,
        kafka: KafkaView,
        decided: NodeDecision,
    ) -> ReplicaProgress:
        """Take the next step in moving replicas and in removing brokers that have left the spec; return the progress.

        Planning is costly, so it is skipped unless a broker is being drained, filled, balanced or replaced, or
        replication throttles (``kafka.rates``) are still set.
        """
        progress = ReplicaProgress(transfers=observed.transfers, drains=observed.drains.statuses)
        if kafka.snapshot is None or not kafka.answers:
            self.clear_metrics(cluster.key)
            return progress
        admin = kafka.snapshot.admin
        try:
            drains = await check_drains(observed, kafka, kafka.snapshot)
            observed = replace(observed, transfers=drains.correct(observed.transfers))
            unfinished_brokers = {*observed.transfers, *kafka.gone} - drains.finished
            if not unfinished_brokers and not kafka.rates:
                self.clear_metrics(cluster.key)
                cordons = await self._cordons.sync(objects, observed, kafka, admin, drains.accepted)
                return add_drains(ReplicaProgress(transfers=observed.transfers), observed, drains, cordons)

            current = _MovePass(
                cluster=cluster,
                objects=objects,
                observed=observed,
                kafka=kafka,
                snapshot=kafka.snapshot,
                decided=decided,
                drains=drains,
            )
            started = await self._start_moves(current)
            await self._follow_up(current, started)
            progress = _describe_moves(current, started)
            self._report_moves(cluster, started)

            remover = BrokerRemover(self._context, objects, admin, kafka.may_have_strays)
            departure = observe_departure(objects, observed.desired, kafka, decided.view)
            may_stop = started.step.problem is None
            waits = await remover.advance(cluster, kafka.brokers, started.placed, departure, may_stop=may_stop)
            if waits is not None:
                progress = replace(progress, moving=True, waits=[*progress.waits, *waits])
        except (KafkaError, ClusterNotReadyError) as error:  # moves that have started continue without the operator
            _LOG.info("%s: can't move replicas now: %s", cluster.key, error.message)
            return replace(progress, waits=[error.message], moving=True)
        return progress

    async def _start_moves(self, current: _MovePass) -> _StartedMoves:
        """Observe the replicas, plan the next moves, and send them to Kafka."""
        cluster = current.cluster
        objects = current.objects
        observed = current.observed
        kafka = current.kafka
        admin = current.snapshot.admin
        rate = (cluster.spec.rebalance or Rebalance()).bytes_per_second
        turn = await self._rebalances.prepare(cluster, current.snapshot, observed.transfers)
        # Moves need samples also while a broker is lost or nodes are restarting, when nothing else takes any.
        await self.meter.sample_routinely(cluster, current.snapshot)
        traffic = await self._context.traffic.read_rates(cluster)

        async with self._context.clusters.throttle_lock(cluster.key):
            calm = current.decided.may_move(kafka.gone)
            placed = await self._observe(objects, current.snapshot, observed, kafka, current.drains.accepted, calm=calm)
            placed = replace(placed, traffic=traffic)
            # (This takes a second, with tens of thousands of partitions.)
            step = await asyncio.to_thread(plan_reassignment, turn.restrict(placed), rate, turn.options)
            # Before a lost broker's replicas are recreated elsewhere, a ConfigMap records where they were.
            while unrecorded := await _write_records(objects, step.records):
                # Without its record, a broker wouldn't get its replicas back. All other moves continue.
                placed = replace(placed, brokers=replace(placed.brokers, gone=placed.brokers.gone - unrecorded))
                step = await asyncio.to_thread(plan_reassignment, turn.restrict(placed), rate, turn.options)

            draining = current.drains.accepted
            if step.problem is None:
                draining = draining.union(placed.leaving.keys() & observed.desired.broker_ids)
            targets = {broker for replicas in step.begin.values() for broker in replicas}
            cordons = await self._cordons.sync(objects, observed, kafka, admin, draining, targets)

            rejected = await self._carry_out(cluster, admin, step)
            if rejected.keys() & step.begin.keys():
                # Kafka may reject a move for hours, in which the partition's traffic would use up the throttle.
                await _remove_unused_throttles(admin, placed, step)
        return _StartedMoves(turn, placed, step, cordons, rejected)

    async def _follow_up(self, current: _MovePass, started: _StartedMoves) -> None:
        """Shrink internal topics, warn of postponed moves, elect leaders, and delete obsolete placement records."""
        cluster = current.cluster
        objects = current.objects
        step = started.step
        if step.awaits_internal_topics and started.placed.calm:
            desired = current.observed.desired
            brokers = desired.count_brokers(cluster.spec)
            await self._internal_topics.shrink(cluster, current.snapshot, brokers, desired.leaving)

        postponed = [partition for partition in step.postponed if partition not in started.rejected]
        if postponed:
            self._context.events.publish(cluster, "Warning", Reason.REASSIGNING, describe_postponed(postponed))

        await self._rebalances.elect(
            current.snapshot.admin, started.turn, started.placed, step, has_cold_broker=bool(current.decided.cold)
        )

        for broker in step.forget:
            record = objects.get("ConfigMap", names.placements(cluster.name, broker))
            if record is not None:
                with objects.attempt():
                    await objects.discard(record)

    def _report_moves(self, cluster: Cluster, started: _StartedMoves) -> None:
        step = started.step
        self._rebalances.report_result(cluster, started.placed, step)
        left = step.moves.left + len(step.moves.cramped) + step.running
        metrics = self._context.metrics
        metrics.replace(cluster.key, metrics.replicas_to_move, {(cluster.namespace, cluster.name): left})

    def publish_events(self, cluster: Cluster, nodes: Sequence[NodeStatus], leaving: Collection[int]) -> None:
        """Publish Events for brokers whose draining, filling, replacement or balancing has begun or ended."""
        requested = list_annotated_brokers(cluster.annotations).difference(leaving)
        publish_drain_events(self._context, cluster, nodes, requested)
        self._rebalances.report_change(cluster, nodes)
        before = {node.id: node.transfer for node in cluster.status.nodes}
        for node in nodes:
            if node.transfer is Transfer.DRAINING and node.id not in leaving:
                continue  # a requested drain has Events of its own
            template = _choose_transfer_message(before.get(node.id), node.transfer)
            if template is not None:
                type_: Literal["Normal", "Warning"] = "Warning" if node.transfer is Transfer.REPLACED else "Normal"
                self._context.events.publish(cluster, type_, Reason.REASSIGNING, template.format(node.name))

    def clear_metrics(self, key: Key) -> None:
        """Remove the metric of replicas to move: nothing moves, or Kafka can't be asked."""
        self._context.metrics.replace(key, self._context.metrics.replicas_to_move, {})

    async def observe_replicas(
        self, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, snapshot: KafkaSnapshot
    ) -> ObservedReplicas:
        """The state from which moves would be planned now, for a plan that isn't carried out.

        Raises:
            KafkaError: Kafka doesn't answer.
        """
        drains = await check_drains(observed, kafka, snapshot)
        observed = replace(observed, transfers=drains.correct(observed.transfers))
        return await self._observe(objects, snapshot, observed, kafka, drains.accepted, calm=True)

    async def _observe(
        self,
        objects: ClusterObjects,
        snapshot: KafkaSnapshot,
        observed: ObservedCluster,
        kafka: KafkaView,
        drained: frozenset[int],
        *,
        calm: bool,
    ) -> ObservedReplicas:
        """Read the replicas, moves, throttles and disks for planning the next moves, and classify the brokers.

        ``drained`` are the brokers in the spec that users have asked to empty. ``calm`` means that new moves may begin,
        because no node is about to restart.
        """
        admin = snapshot.admin
        topics = await snapshot.topics()
        # Moves and throttles are read under the lock: a Topic may have begun some since the snapshot.
        moving = await admin.list_reassignments()
        folders = await snapshot.log_dirs()
        room = await asyncio.to_thread(measure_disks, folders, moving, limit_percent(objects.cluster.spec))
        configs = await admin.describe_topic_configs(dict.fromkeys(topics, throttles.LISTS))
        throttle_lists = throttles.read_throttle_lists(configs)

        desired = observed.desired
        staying = frozenset(desired.staying) - drained
        registered = staying & {broker.id for broker in kafka.brokers if not broker.fenced}
        silent = frozenset(registered - room.left.keys())  # they haven't reported their disks
        serving = registered - silent - kafka.misconfigured - kafka.cordons.foreign
        # For each broker that was lost, the replica lists from before other brokers took over. It gets these replicas
        # back once it serves again, and its stray folders are cleared.
        records = read_placements(objects)
        returned = {broker: records[broker] for broker in records if broker in serving and broker not in kafka.clearing}
        awaiting_share = frozenset(broker for broker, transfer in observed.transfers.items() if transfer in _SHARES)
        to_empty = [node for node in observed.view.nodes if node.leaving or node.id in drained]
        brokers = PlacementBrokers(
            staying=staying,
            serving=serving,
            racks=read_racks(observed, kafka),
            gone=kafka.gone & staying,
            new=awaiting_share,
            returned=returned,
            disks=replace(room, growing_pools=group_growing_nodes(desired.nodes)),
            is_rebalance=Transfer.BALANCING in observed.transfers.values(),
            draining=frozenset(node.id for node in to_empty if not node.overdue),
        )

        moving_earlier = await snapshot.reassignments()
        ended_since_snapshot = {place: move for place, move in moving_earlier.items() if place not in moving}
        return ObservedReplicas(
            topics=list(topics.values()),
            moving=moving,
            lists=throttle_lists,
            rates=kafka.rates,
            brokers=brokers,
            leaving=desired.names_of_leaving,
            lost=kafka.gone & desired.leaving,
            records=records,
            calm=calm,
            silent=sorted(silent),
            ended=ended_since_snapshot,
        )

    async def _carry_out(
        self, cluster: Cluster, admin: KafkaAdmin, step: ReassignmentStep
    ) -> dict[TopicPartition, KafkaError]:
        """Apply a step's actions in Kafka in order, and return the errors of the moves that Kafka has rejected.

        If the operator dies in between, the next plan has the rest.
        """
        refused: dict[TopicPartition, KafkaError] = {}
        if step.rates:
            await admin.alter_broker_configs(step.rates)
        if step.lists:
            await alter_all_topic_configs(admin, step.lists)
        # A replica list of None cancels the partition's move.
        changes = {**step.reorder, **step.begin}
        moves: dict[TopicPartition, tuple[int, ...] | None] = {**dict.fromkeys(step.cancel), **changes}
        if moves:
            # Somebody may have begun to move them since they were looked at.
            for name in await admin.list_reassignments():
                if name in changes:
                    del moves[name]
            answers = await admin.reassign(moves, resizes=False)
            refused = {name: error for name, error in answers.items() if error is not None}
            if refused:  # a topic was deleted, or a move has ended: it is planned again
                _LOG.info(
                    "%s: Kafka rejected these moves, which will be planned again: %s",
                    cluster.key,
                    join_some([f"{name}: {e}" for name, e in refused.items()]),
                )
        if step.remove_rates:
            await admin.alter_broker_configs(dict.fromkeys(throttles.RATES))
        return refused


def _choose_transfer_message(before: Transfer | None, after: Transfer | None) -> str | None:
    """The template of the Event for a broker whose transfer has changed."""
    if before is after:
        return None
    if before is Transfer.DRAINING and after is Transfer.FILLING:
        return _RETURNS
    if after is not None:
        return _BEGINS.get(after)
    return None if before is None else _ENDS.get(before)


async def _remove_unused_throttles(admin: KafkaAdmin, placed: ObservedReplicas, step: ReassignmentStep) -> None:
    """Take the partitions that aren't moving off their topics' lists of throttled replicas."""
    lists = throttles.apply_list_changes(placed.lists, step.lists)
    changes = throttles.plan_throttle_lists({}, await admin.list_reassignments(), lists)
    if changes:
        await alter_all_topic_configs(admin, changes)


def _describe_moves(current: _MovePass, started: _StartedMoves) -> ReplicaProgress:
    """The transfers that remain, the reasons why moves wait, and the status of each drain."""
    step = started.step
    placed = started.placed
    progress = started.turn.add_wait(_remaining_transfers(step, current.observed.transfers, placed))
    rejected = {} if started.cordons.lifted else started.rejected
    progress = explain_closed_brokers(progress, step, placed, current.kafka, current.drains, rejected)
    givers = list_givers(placed, step.begin, started.rejected)
    return add_drains(progress, current.observed, current.drains, started.cordons, givers)


def _remaining_transfers(
    step: ReassignmentStep, transfers: Mapping[int, Transfer], placed: ObservedReplicas
) -> ReplicaProgress:
    """Return the progress after ``step``: which brokers are still being drained, filled, balanced or replaced."""
    remaining = {**transfers, **dict.fromkeys(step.records, Transfer.REPLACED)}
    ended = {*step.moves.filled, *step.moves.restored}
    if step.moves.filled:  # brokers that are away aren't waited for
        ended |= {broker for broker, transfer in remaining.items() if transfer is Transfer.BALANCING}
    if step.problem is not None:  # they stay, as they were
        # The removal was refused, so the leaving brokers aren't drained, unless they are lost.
        ended |= placed.leaving.keys() - placed.lost
    remaining = {broker: transfer for broker, transfer in remaining.items() if broker not in ended}

    is_changing = step.running or step.begin or step.reorder or step.cancel or placed.ended
    can_begin_more = step.moves.left and placed.calm
    moving = bool(is_changing or can_begin_more)
    problems = [step.problem] if step.problem is not None else []
    return ReplicaProgress(
        transfers=remaining,
        waits=step.waits,
        moving=moving,
        problems=problems,
        short=find_lasting_shortage(step, placed.brokers),
    )


def read_placements(objects: ClusterObjects) -> dict[int, Placements]:
    """The recorded replica lists of each absent broker's partitions from before their takeover, by broker id."""
    records: dict[int, Placements] = {}
    for body in objects.all("ConfigMap"):
        broker = lost_broker_replica_records.recorded_broker(body)
        if broker is None:
            continue
        records[broker] = {
            TopicPartition(topic, number): replicas
            for topic, partitions in lost_broker_replica_records.recorded_placements(body).items()
            for number, replicas in partitions.items()
        }
    return records


async def _write_records(objects: ClusterObjects, records: Mapping[int, Placements]) -> set[int]:
    """Store the placements of brokers that are about to be replaced. Return the brokers whose record was refused."""
    cluster = objects.cluster
    unrecorded = set()
    for broker, record in records.items():
        body = lost_broker_replica_records.placements_record(
            cluster.name, cluster.namespace, broker, _by_topic(record), cluster.owner_reference()
        )
        with objects.attempt() as writing:
            await objects.ensure(body)
        if writing.failed:
            unrecorded.add(broker)
    return unrecorded


def _by_topic(record: Placements) -> Mapping[str, Mapping[int, tuple[int, ...]]]:
    by_topic: dict[str, dict[int, tuple[int, ...]]] = {}
    for name, replicas in record.items():
        by_topic.setdefault(name.topic, {})[name.partition] = replicas
    return by_topic


class BrokerRemover:
    """Stops, unregisters and deletes nodes that the spec no longer has, one at a time, the highest id first."""

    def __init__(
        self, context: Context, objects: ClusterObjects, admin: KafkaAdmin, may_have_strays: Collection[int]
    ) -> None:
        self._context = context
        self._objects = objects
        self._admin = admin
        self._may_have_strays = may_have_strays

    async def advance(
        self,
        cluster: Cluster,
        known: Sequence[Broker],
        observed: ObservedReplicas,
        departure: LeavingControllers,
        *,
        may_stop: bool,
    ) -> list[str] | None:
        """Take the next removal step for the first leaving node that can take one.

        Args:
            known: registered brokers.
            may_stop: false while the removal is refused, as for too few remaining brokers.

        Returns:
            The reasons why controllers can't stop yet; None if no node needs any work.
        """
        departing = self._observe_all(known, observed)
        departure = replace(departure, draining=any(leaving.has_replicas for _, leaving in departing.values()))
        can_stop_now = may_stop and observed.calm
        waits = []
        for node, (stateful_set, leaving) in departing.items():
            step = next_removal_step(leaving)
            if step is RemovalStep.MOVE or (step is RemovalStep.STOP and not can_stop_now):
                continue
            why_kept = departure.why_kept(node) if step in _GOES else None
            if why_kept is None:
                with self._objects.attempt(observed.leaving[node]):
                    await self._take_step(cluster, node, stateful_set, step)
                return []
            if not leaving.stop_requested:
                waits.append(f"{observed.leaving[node]}: {why_kept}")
        return waits if waits or any(departure.stop_requested.values()) else None

    def _observe_all(
        self, known: Sequence[Broker], observed: ObservedReplicas
    ) -> dict[int, tuple[MutableBody, LeavingBroker]]:
        """The StatefulSet and the state of each leaving node that still exists, from the highest id down."""
        departing = {}
        for node, name in sorted(observed.leaving.items(), reverse=True):
            stateful_set = self._objects.get("StatefulSet", name)
            if stateful_set is not None:
                departing[node] = (stateful_set, self._observe(node, name, stateful_set, known, observed))
        return departing

    async def _take_step(self, cluster: Cluster, node: int, stateful_set: MutableBody, step: RemovalStep) -> None:
        if step is RemovalStep.STOP and await block_evictions(self._objects):
            return
        await self._carry_out(cluster, node, stateful_set, step)

    def _observe(
        self, broker: int, name: str, stateful_set: MutableBody, known: Sequence[Broker], observed: ObservedReplicas
    ) -> LeavingBroker:
        """Observe whether a broker that is being removed still has replicas, is running and is registered."""
        hosted = [part for topic in observed.topics for part in topic.partitions if broker in part.replicas]
        gets_replica = any(broker in move.adding for move in observed.moving.values())
        serves = any(other.id == broker and not other.fenced for other in known)
        return LeavingBroker(
            has_replicas=bool(hosted) or gets_replica,
            needed=any(part.leader is None for part in hosted),
            stop_requested=stateful_set["spec"].get("replicas") == 0,
            runs=serves or self._objects.get("Pod", names.pod(name)) is not None,
            registered=any(other.id == broker for other in known),
        )

    async def _carry_out(self, cluster: Cluster, broker: int, stateful_set: MutableBody, step: RemovalStep) -> None:
        """Apply one step of a broker's removal: stop it, start it again, unregister it, or delete its StatefulSet."""
        match step:
            case RemovalStep.STOP | RemovalStep.REVIVE:
                stops = step is RemovalStep.STOP
                # In the same write, because the disk can't be checked once the broker has stopped.
                is_checked = stops and broker not in self._may_have_strays
                marks = {labels.DISK_CHECKED_ANNOTATION: "true" if is_checked else None}
                patch = {"metadata": {"annotations": marks}, "spec": {"replicas": 0 if stops else 1}}
                await self._objects.patch(stateful_set, patch)
            case RemovalStep.UNREGISTER:
                await self._admin.unregister_broker(broker)
            case RemovalStep.DELETE:
                name = stateful_set["metadata"]["name"]
                if labels.CONTROLLER in stateful_set["metadata"]["labels"]:
                    # Kafka also keeps the registration of a removed controller, which would block later upgrades
                    # (KAFKA-20295).
                    await self._admin.unregister_controller(broker)
                # Retire the volume first: without its StatefulSet, an unmarked volume would bring the node back.
                kept = await self._retire(cluster, broker, stateful_set)
                await self._objects.delete(stateful_set)
                message = (
                    f"{name} was removed from the cluster after all of its replicas had moved to other brokers; {kept}"
                )
                self._context.events.publish(cluster, "Normal", Reason.BROKER_REMOVED, message)

    async def _retire(self, cluster: Cluster, broker: int, stateful_set: MutableBody) -> str:
        """Delete a removed broker's volume if that is allowed and safe, or mark it as retired. Returns a message."""
        name = names.volume_claim(stateful_set["metadata"]["name"])
        claim = self._objects.get("PersistentVolumeClaim", name)
        if claim is None:
            return "it had no volume"
        held_topics = all_held_topics(self._context.index).within(cluster.key)
        strays = next((entry for entry in cluster.status.stray_folders if entry.broker == broker), None)
        is_clean = strays is None and not _has_unchecked_disk(stateful_set, claim)
        is_to_delete = cluster.spec.deletion_policy is DeletionPolicy.DELETE
        if is_to_delete and not held_topics and is_clean:
            await self._objects.delete(claim)
            return f"its volume {name} was deleted"

        if labels.RETIRED_ANNOTATION not in (claim["metadata"].get("annotations") or {}):
            since = conditions.format_time(self._context.clock())
            await self._objects.patch(claim, {"metadata": {"annotations": {labels.RETIRED_ANNOTATION: since}}})
        if is_to_delete and not held_topics:
            cause = "it has" if strays is not None and strays.folders else "Sluice couldn't check it for"
            return (
                f"its volume {name} is kept, because {cause} stray folders, which may be the only copy of their "
                "records. Delete the volume when you no longer need it"
            )
        if is_to_delete:
            return (
                f"its volume {name} is kept, because {name_items('topic', held_topics, 'are')} under a RetentionHold. "
                f"{_STILL_HAS_RECORDS}. Delete the volume when the hold has ended"
            )
        return (
            f"its volume {name} is kept, because spec.deletionPolicy is Retain. {_STILL_HAS_RECORDS}. Delete the "
            "volume when you no longer need it"
        )


def _has_unchecked_disk(stateful_set: MutableBody, claim: MutableBody) -> bool:
    """Whether a stopped node may have stray folders. A controller has none, nor has a claim that was never bound."""
    meta = stateful_set["metadata"]
    if labels.BROKER not in meta["labels"] or not claim["spec"].get("volumeName"):
        return False
    return labels.DISK_CHECKED_ANNOTATION not in (meta.get("annotations") or {})
