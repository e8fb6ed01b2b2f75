"""Watches for sick leaders, and reads what the restart gate has to know before it stops one."""

import asyncio
import logging
import math
from collections.abc import Awaitable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.failover import Failover, SickLeaderPolicy
from sluice.api.objects import Key
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import KafkaView, NodesView, ObservedCluster, SickLeadersView
from sluice.engine.cluster.upgrade.restarts import read_kafka_state
from sluice.engine.probe.prober import ProbeTargets
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.manifests import names
from sluice.plan.cluster.failover.sick_leaders import (
    SAMPLE_WINDOW,
    Offsets,
    OffsetSample,
    Suspect,
    find_suspects,
    is_sick,
)
from sluice.plan.cluster.nodes.kafka_container_status import serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.text import format_count

_LOG = logging.getLogger(__name__)

_AGAIN: Final = 3.0
"""Seconds between reconciliations while a leader is suspected, or may be about to lose its followers."""
_ANSWER_SECONDS: Final = 2.0
"""Timeout for offsets. A sick broker may not answer at all, and that must not delay its stop."""
_JUST_STARTED: Final = timedelta(minutes=1)
"""Time in which a broker that has become ready finds its leaders and begins to catch up."""
_SHRINK_TIME: Final = timedelta(seconds=75)
"""Time after the probe's first failed write in which a leader drops its followers. That takes 30 to 45 s by default."""


@dataclass(frozen=True)
class _SuspectWatch:
    """An unbroken series of samples of one suspect, which began at ``since``."""

    since: datetime
    samples: Sequence[OffsetSample]


class SickLeaderWatch:
    """Finds the sick leaders of managed clusters. It sends no requests while no leader is alone in sync."""

    def __init__(self, context: Context, probing: ProbeTargets) -> None:
        self._context = context
        self._probing = probing
        self._watches: dict[Key, dict[int, _SuspectWatch]] = context.index.make_cluster_cache()

    async def observe(
        self, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView
    ) -> tuple[ObservedCluster, KafkaView]:
        """Mark the sick leaders among the nodes, and add their partitions' eligible replicas to Kafka's state."""
        cluster = objects.cluster
        now = self._context.clock()
        nodes = observed.view.nodes
        started = {node.id: serving_since(objects.get("Pod", names.pod(node.name))) for node in nodes}
        # An expired certificate keeps followers away too, but has its own message and remedy.
        running = {node.id for node in nodes if not (node.stopping or node.certificate_expired)}
        stored = {entry.broker: datetime.fromisoformat(entry.since) for entry in cluster.status.sick_leaders}
        # A restart ends the sickness, also if no operator has seen it.
        sick = {id_: since for id_, since in stored.items() if id_ in running and (started[id_] or since) <= since}

        suspects: list[Suspect] = []
        if kafka.state is not None and kafka.snapshot is not None:
            topics = await kafka.snapshot.topics()
            starting = {id_ for id_, since in started.items() if since is None or now - since < _JUST_STARTED}
            suspects = [one for one in find_suspects(topics.values(), kafka.state, starting) if one.broker in running]
            watches = await self._sample(cluster.key, kafka.snapshot.admin, topics, suspects)
            has_probe = cluster.spec.probe.enabled
            sick = {
                one.broker: sick.get(one.broker, now.replace(microsecond=0))
                for one in suspects
                if is_sick(one, watches[one.broker].samples, was_sick=one.broker in sick, has_probe=has_probe)
            }
            kafka = replace(kafka, state=await _try_adding_eligible(kafka.snapshot.admin, kafka.state, sick))
        elif kafka.answers:  # Kafka's state is read whenever a replica is out of sync
            self._watches.pop(cluster.key, None)
            sick = {}

        failing_since = self._probing.writes_fail_since(cluster.key)
        may_shrink = failing_since is not None and now - failing_since < _SHRINK_TIME
        view = SickLeadersView(
            partitions={one.broker: one.partitions for one in suspects},
            watched_since={id_: watch.since for id_, watch in self._watches.get(cluster.key, {}).items()},
            again=_AGAIN if suspects or may_shrink else math.inf,
        )
        policy = (cluster.spec.failover or Failover()).sick_leader
        return replace(observed, view=_mark_sick(observed.view, sick, policy)), replace(kafka, sick_leaders=view)

    async def _sample(
        self, key: Key, admin: KafkaAdmin, topics: Mapping[str, TopicDescription], suspects: Sequence[Suspect]
    ) -> dict[int, _SuspectWatch]:
        """Add a sample to the watch of each suspect, and end all other watches."""
        now = self._context.clock()
        samples = await take_samples(admin, topics, suspects, now)
        before = self._watches.get(key, {})
        watches = {}
        for suspect, sample in zip(suspects, samples, strict=True):
            watch = before.get(suspect.broker)
            # A reconciliation takes long if it waits for the sick broker, so the previous sample may be much older.
            if watch is None or now - watch.samples[-1].at > 3 * SAMPLE_WINDOW:
                watches[suspect.broker] = _SuspectWatch(now, [sample])
            else:
                recent = [one for one in watch.samples if now - one.at <= SAMPLE_WINDOW] or watch.samples[-1:]
                watches[suspect.broker] = _SuspectWatch(watch.since, [*recent, sample])
        self._watches[key] = watches
        return watches


def _mark_sick(view: NodesView, sick: Mapping[int, datetime], policy: SickLeaderPolicy) -> NodesView:
    if not sick:
        return view
    members = []
    for member in view.members:
        # A change of the spec may be the repair. If Sluice may stop the broker anyway, it gets that change first.
        may_be_cured = policy is SickLeaderPolicy.RESTART and member.why_target is not None and not member.release_only
        reverting = member.rolling_back or member.superseded or (may_be_cured and not view.rolled_back)
        node = replace(member.node, sick_since=sick.get(member.node.id), reverting=reverting)
        members.append(replace(member, node=node))
    leftover = [replace(node, sick_since=sick.get(node.id)) for node in view.leftover]
    return replace(view, members=members, leftover=leftover)


async def take_samples(
    admin: KafkaAdmin, topics: Mapping[str, TopicDescription], suspects: Sequence[Suspect], now: datetime
) -> list[OffsetSample]:
    """One sample of the offsets around each suspect, in the same order."""
    log_ends, watermarks = await asyncio.gather(
        asyncio.gather(*(_read_log_ends(admin, suspect) for suspect in suspects)),
        _read_witnesses(admin, topics, suspects),
    )
    return [
        OffsetSample(now, ends, {id_: watermarks[id_] for id_ in suspect.witnesses})
        for suspect, ends in zip(suspects, log_ends, strict=True)
    ]


async def _read_log_ends(admin: KafkaAdmin, suspect: Suspect) -> dict[int, Offsets]:
    brokers = [suspect.broker, *suspect.witnesses]
    ends = await asyncio.gather(*(_ask_briefly(admin.log_end_offsets(broker, suspect.sampled)) for broker in brokers))
    return dict(zip(brokers, ends, strict=True))


async def _read_witnesses(
    admin: KafkaAdmin, topics: Mapping[str, TopicDescription], suspects: Sequence[Suspect]
) -> dict[int, Offsets]:
    """The high watermarks of each follower's witnesses. A leader gets one request, however many followers need it."""
    witnesses = {id_: places for suspect in suspects for id_, places in suspect.witnesses.items()}
    by_leader = await admin.partitions_by_leader(sorted(set[TopicPartition]().union(*witnesses.values())), topics)
    answers = await asyncio.gather(*(_ask_briefly(_read_watermarks(admin, led, topics)) for led in by_leader.values()))
    found = {place: offset for answer in answers for place, offset in answer.items()}
    return {id_: {place: found[place] for place in places if place in found} for id_, places in witnesses.items()}


async def _read_watermarks(
    admin: KafkaAdmin, partitions: Sequence[TopicPartition], topics: Mapping[str, TopicDescription] | None = None
) -> Offsets:
    return (await admin.each_latest_offset(partitions, topics)).found


async def _ask_briefly(request: Awaitable[Offsets]) -> Offsets:
    """The answer, or no offsets if it doesn't come at once. Callers treat a missing offset as unknown."""
    try:
        async with asyncio.timeout(_ANSWER_SECONDS):
            return await request
    except (KafkaError, TimeoutError) as error:
        _LOG.debug("can't read offsets around a leader that is alone in sync: %r", error)
        return {}


async def _try_adding_eligible(admin: KafkaAdmin, state: KafkaState, leaders: Collection[int]) -> KafkaState:
    """As `_add_eligible`. After an error the replicas remain unknown, and the restart gate says so."""
    try:
        return await _add_eligible(admin, state, leaders)
    except KafkaError as error:
        _LOG.warning("can't read the eligible replicas of a sick leader's partitions: %s", error.message)
        return state


async def _add_eligible(admin: KafkaAdmin, state: KafkaState, leaders: Collection[int]) -> KafkaState:
    """Add the eligible replicas to the partitions in which one of ``leaders`` is alone in sync."""
    alone = {partition.name for leader in leaders for partition in state.list_alone(leader)}
    if not alone:
        return state
    found = await admin.describe_all_candidates(sorted({name.topic for name in alone}))
    partitions = [
        replace(partition, isr=frozenset(found[partition.name].isr), eligible=frozenset(found[partition.name].eligible))
        if partition.name in alone and partition.name in found
        else partition
        for partition in state.partitions
    ]
    return replace(state, partitions=partitions)


async def read_state_for_stop(admin: KafkaAdmin, node: NodeState) -> KafkaState:
    """Kafka's state at this moment, with the eligible replicas that could take over from a sick leader.

    Raises:
        KafkaError: Kafka doesn't answer.
    """
    return await _add_eligible(admin, await read_kafka_state(admin), [node.id])


async def describe_stake(admin: KafkaAdmin, node: NodeState, state: KafkaState) -> str:
    """A sentence on the records that only a sick leader has: those between the high watermark and its log's end."""
    partitions = [partition.name for partition in state.list_alone(node.id)]
    # The watermarks come first: one that was read later could be beyond the end.
    watermarks = await _ask_briefly(_read_watermarks(admin, partitions))
    ends = await _ask_briefly(admin.log_end_offsets(node.id, partitions)) if watermarks else {}
    counted = ends.keys() & watermarks.keys()
    what = f"{node.name} is a sick leader of {format_count(len(partitions), 'partition')}"
    if partitions and not counted:
        return f"{what}. Its unreplicated records are lost when it stops. It doesn't answer, so their number is unknown"
    records = format_count(sum(max(0, ends[name] - watermarks[name]) for name in counted), "unreplicated record")
    least = "at least " if len(counted) < len(partitions) else ""
    return f"{what}. Its stop puts {least}{records} at stake. None of them was acknowledged with acks=all"
