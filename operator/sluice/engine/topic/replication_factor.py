"""Changes of a topic's replication factor: throttled, and a limited number of partitions at a time.

New replicas go where disks have room (`sluice.plan.replicas.disk_limit`); otherwise the Topic reports which brokers
lack how much. If an external cluster reports no sizes, they aren't checked, and an Event says so.

The cluster's reconciler recognizes the throttles (`sluice.plan.replicas.throttles`) by their rate, and removes each
partition's when its reassignment has ended (`sluice.engine.cluster.replicas.reassignment`).
"""

import asyncio
import logging
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.placement import Rebalance, Transfer
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.broker_settings import read_broker_settings
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.plan.cluster.nodes.spec_brokers import list_leaving_nodes
from sluice.plan.kafka_types import Broker, ClusterDescription, Reassignment, TopicDescription, TopicPartition
from sluice.plan.replicas import throttles
from sluice.plan.replicas.disk_limit import DiskSizes, limit_percent, measure_disks, place_where_room
from sluice.plan.replicas.drains import list_annotated_brokers
from sluice.plan.replicas.move_limits import MOST_AT_ONCE, MoveThrottle, limit_moves
from sluice.plan.replicas.move_selection import Placements
from sluice.plan.text import name_items

_LOG = logging.getLogger(__name__)

COPYING_SECONDS: Final = 5.0
"""Interval between checks of topics whose partitions are being copied, or wait for their turn."""


def count_free_moves(cluster: Cluster, moving: Iterable[Reassignment]) -> int:
    """The number of partitions whose replication factor can change now, beside the reassignments in ``moving``.

    An external cluster has no limit: its owner has to throttle, since throttling needs broker configuration.
    """
    return sys.maxsize if cluster.spec.external is not None else MOST_AT_ONCE - sum(move.grows for move in moving)


def eligible_brokers(cluster: Cluster, found: ClusterDescription) -> list[Broker]:
    """Brokers that may get new replicas: the active ones that are neither leaving nor being drained."""
    going = {node.id for node in cluster.status.nodes if node.transfer is Transfer.DRAINING}
    going |= list_leaving_nodes(cluster)
    return [broker for broker in found.active_brokers if broker.id not in going]


def brokers_for_new_topics(cluster: Cluster, found: ClusterDescription) -> list[Broker]:
    """The `eligible_brokers`, and the drained brokers that aren't cordoned because new topics need them."""
    listed = list_annotated_brokers(cluster.annotations)
    needed = {
        node.id for node in cluster.status.nodes if node.id in listed and node.drain and node.drain.why_not_cordoned
    }
    eligible = eligible_brokers(cluster, found)
    return [broker for broker in found.active_brokers if broker in eligible or broker.id in needed]


@dataclass(frozen=True)
class _Choice:
    """Partitions that get other replicas now, those that wait for their turn, and why the others get none."""

    begin: Placements
    waiting: Collection[TopicPartition] = ()
    blocked: Mapping[TopicPartition, Exception] = field(default_factory=dict)


async def change_replica_counts(
    context: Context, cluster: Cluster, admin: KafkaAdmin, moves: Placements
) -> dict[str, Exception]:
    """Start the reassignments in ``moves`` that the concurrency limit and disk space allow; returns errors by topic.

    Raises:
        KafkaError: nobody answers, or the rate can't be set; then nothing has begun.
    """
    external = cluster.spec.external is not None  # Sluice doesn't throttle the reassignments of an external cluster
    async with nullcontext() if external else context.clusters.throttle_lock(cluster.key):
        described = await admin.each_topic(sorted({place.topic for place in moves}))
        before = _list_placements(described.found)
        choice = await _choose_moves(context, cluster, admin, described.found, before, moves)
        refused = await _throttle(cluster, admin, before, choice.begin) if choice.begin and not external else {}
        begin = {place: replicas for place, replicas in choice.begin.items() if place.topic not in refused}
        answers = await admin.reassign(begin) if begin else {}
    if begin:
        _LOG.info("%s: changing the number of replicas of %d partitions", cluster.key, len(begin))
        if not external:
            context.enqueue(cluster.key)  # whose reconciler removes the throttles

    # Each topic reports only its first error.
    errors: dict[str, Exception] = {**refused}
    for place, answer in answers.items():
        if answer is not None:
            errors.setdefault(place.topic, answer)
    progressing_topics = {place.topic for place in (*choice.waiting, *begin)}
    for place, error in choice.blocked.items():
        errors.setdefault(place.topic, _to_waiting_error(error) if place.topic in progressing_topics else error)
    return errors


def _to_waiting_error(error: Exception) -> Exception:
    """The error for a topic of which some partitions get no more replicas while the other partitions do."""
    if not isinstance(error, KafkaRefusedError):
        return error
    return WaitingError(
        error.reason,
        f"{error.message}. In the meantime, Sluice adds replicas to the topic's other partitions",
        retry_after=COPYING_SECONDS,
    )


async def _choose_moves(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    topics: Mapping[str, TopicDescription],
    before: Placements,
    moves: Placements,
) -> _Choice:
    """Choose the reassignments to start now, and place their new replicas where disks have room.

    ``before`` has the partitions' present replicas, and ``moves`` the planned ones.

    Raises:
        KafkaUnreachableError: nobody answers.
    """
    try:
        moving = await admin.list_reassignments()
    except KafkaRefusedError:  # the reassignment will be refused too, and that is reported
        return _Choice(moves)
    # Another reassignment may have begun since the plan was made.
    not_moving = {place: replicas for place, replicas in sorted(moves.items()) if place not in moving}
    blocked = _wait_for_drains(cluster, not_moving)
    possible = {place: replicas for place, replicas in not_moving.items() if place not in blocked}

    # Only a partition that gets a replica on another broker needs disk space. It may be placed differently for that.
    growing = {place: replicas for place, replicas in possible.items() if _adds_broker(replicas, before.get(place))}
    disks = DiskSizes()
    if growing:
        with suppress(KafkaRefusedError):  # `_place_replicas` reports that the sizes aren't known
            folders = await admin.describe_log_dirs()
            disks = await asyncio.to_thread(measure_disks, folders, moving, limit_percent(cluster.spec))
        placed, unplaceable = await _place_replicas(context, cluster, admin, before, growing, disks)
        blocked |= unplaceable
        possible = {place: placed.get(place, replicas) for place, replicas in possible.items() if place not in blocked}

    # In a cluster that Sluice runs, only some of the moves begin at once, and the others wait for their turn.
    begin = possible
    if cluster.spec.external is None:
        running = {place: move for place, move in moving.items() if move.grows}
        throttle = await _observe_throttle(context, cluster, admin, topics, moving)
        begin = limit_moves(possible, before, running, disks, throttle)
    waiting = moves.keys() - begin.keys() - blocked.keys()
    return _Choice(begin, waiting, blocked)


def _list_placements(topics: Mapping[str, TopicDescription]) -> Placements:
    placements = {}
    for name, topic in topics.items():
        for partition in topic.partitions:
            placements[TopicPartition(name, partition.id)] = partition.replicas
    return placements


def _adds_broker(wanted: Sequence[int], present: Sequence[int] | None) -> bool:
    return present is not None and not set(wanted) <= set(present)


async def _observe_throttle(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    topics: Mapping[str, TopicDescription],
    moving: Mapping[TopicPartition, Reassignment],
) -> MoveThrottle:
    # The leaders of other moving topics matter too: their moves use the same throttles.
    all_topics = dict(topics)
    if others := sorted({place.topic for place in moving} - topics.keys()):
        described = await admin.each_topic(others)
        all_topics.update(described.found)
    return MoveThrottle(
        rate=(cluster.spec.rebalance or Rebalance()).bytes_per_second,
        traffic=await context.traffic.read_rates(cluster),
        topics=all_topics,
        others={place: move for place, move in moving.items() if not move.grows},
    )


def _wait_for_drains(cluster: Cluster, moves: Placements) -> dict[TopicPartition, Exception]:
    """Errors for the partitions that would keep a replica on a cordoned broker, which Kafka refuses."""
    cordoned = {node.id for node in cluster.status.nodes if node.drain is not None and node.drain.cordoned}
    errors: dict[TopicPartition, Exception] = {}
    for place, replicas in moves.items():
        if draining := cordoned.intersection(replicas):
            message = (
                f"topic {place.topic} has replicas on broker {min(draining)}, which is being drained. Sluice changes "
                "the number of replicas of these partitions after it has moved them off that broker"
            )
            errors[place] = WaitingError(Reason.REASSIGNMENT_BLOCKED, message, retry_after=COPYING_SECONDS)
    return errors


async def _place_replicas(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    before: Placements,
    growing: Placements,
    known: DiskSizes,
) -> tuple[Placements, dict[TopicPartition, KafkaError]]:
    """Return replica assignments for the ``growing`` partitions, and errors for those that can't be placed now.

    Replicas are placed only on disks with enough space. If a broker's free space is unknown, a cluster that Sluice runs
    waits, while an external cluster continues with a warning.
    """
    racks = {broker.id: broker.rack for broker in eligible_brokers(cluster, await admin.describe_cluster())}
    if unmeasured := sorted(racks.keys() - known.left.keys()):
        cause = f"the free disk space of {name_items('broker', list(map(str, unmeasured)))} isn't known"
        if cluster.spec.external is None:
            return {}, dict.fromkeys(
                growing, KafkaUnreachableError(f"{cause}. Sluice adds the replicas as soon as it can check the space")
            )
        topics = name_items("topic", sorted({place.topic for place in growing}), "get")
        message = (
            f"{topics} more replicas, although Sluice can't check whether the disks have enough space, because {cause}"
        )
        context.events.publish(cluster, "Warning", Reason.REASSIGNING, message)

    if cluster.spec.external is None:
        settings = await read_broker_settings(admin, racks)
        if unverified := settings.unverified:
            brokers = name_items("broker", [str(broker) for broker in sorted(unverified)], "use")
            message = (
                f"Sluice is waiting until {brokers} the settings in the cluster's spec.config, and then adds the "
                "replicas"
            )
            return {}, dict.fromkeys(growing, KafkaUnreachableError(message))

    placement = await asyncio.to_thread(place_where_room, before, growing, known, racks)
    return placement.placements, {
        place: KafkaRefusedError(
            Reason.REASSIGNMENT_BLOCKED,
            f"the disks don't have enough space for more replicas of topic {place.topic}: {known.shortage(short)}",
        )
        for place, short in placement.blocked.items()
    }


async def _throttle(
    cluster: Cluster, admin: KafkaAdmin, before: Placements, moves: Placements
) -> dict[str, KafkaError]:
    """Set replication throttles for the moves; returns the errors by topic.

    The rate is set first: the cluster's reconciler finds leftover throttles by it.
    """
    topics = sorted({place.topic for place in moves})
    lists = throttles.read_throttle_lists(await admin.describe_topic_configs(dict.fromkeys(topics, throttles.LISTS)))
    copied = {
        place: (before[place], to)
        for place, to in moves.items()
        # Throttles of another tool are left alone.
        if not set(to) <= set(before.get(place, to)) and not throttles.is_foreign_throttle(lists.get(place.topic, {}))
    }
    if not copied:
        return {}
    rate = (cluster.spec.rebalance or Rebalance()).bytes_per_second
    await admin.alter_broker_configs(throttles.throttle_rates(rate))
    changes = throttles.plan_throttle_lists(copied, await admin.list_reassignments(), lists)
    answers = await admin.alter_topic_configs(changes)
    return {topic: error for topic, error in answers.items() if error is not None}
