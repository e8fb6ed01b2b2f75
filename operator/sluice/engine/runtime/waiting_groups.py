"""Commits the first waiting dead letters of a topic as offsets of consumer groups, so that archives contain them."""

import asyncio
from contextlib import aclosing
from enum import Enum, auto
from typing import Any

from sluice.api.objects import Cluster, Resource
from sluice.api.reasons import Reason
from sluice.engine.runtime.earlier_replays import read_redrives
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import has_archive
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource
from sluice.plan.replay.planning.waiting_groups import describe_unsaved_offsets, plan_waiting_groups


class WaitingCommit(Enum):
    """The result of an attempt to commit the groups."""

    FINAL = auto()
    """They remain up to date until the ledger changes."""
    PROVISIONAL = auto()
    """They may have to be committed at any time, because a Redrive is running, or once an Archive exists."""
    FAILED = auto()


async def save_waiting_offsets(
    context: Context, cluster: Cluster, admin: KafkaAdmin, topic: str, about: Resource[Any, Any]
) -> WaitingCommit:
    """Commit the groups of a dead-letter topic, if the cluster has an Archive.

    An error only causes an Event ``about`` an object. Nothing is lost without these offsets, and a restore warns of the
    dead letters that wait again.
    """
    if not has_archive(context, cluster):
        return WaitingCommit.PROVISIONAL
    try:
        is_final = await _commit_groups(context, cluster, admin, topic)
    except KafkaError as error:
        is_denied = error.code == "GROUP_AUTHORIZATION_FAILED"
        message = describe_unsaved_offsets(topic, error.message, is_denied=is_denied)
        reason = Reason.KAFKA_REFUSED if isinstance(error, KafkaRefusedError) else Reason.KAFKA_UNREACHABLE
        context.events.publish(about, "Warning", reason, message)
        return WaitingCommit.FAILED
    return WaitingCommit.FINAL if is_final else WaitingCommit.PROVISIONAL


async def _commit_groups(context: Context, cluster: Cluster, admin: KafkaAdmin, name: str) -> bool:
    """Commit the groups, and return whether the progress of all Redrives is final."""
    described = await admin.describe_topics([name])
    topic = described.get(name)
    if topic is None:  # Kafka deletes the groups' offsets with their topic
        return True
    async with aclosing(read_redrives(context, admin, RedriveSource(cluster.key, name, topic.id))) as found:
        runs = [run async for run in found]
    if not runs:
        return True

    places = [TopicPartition(name, partition.id) for partition in topic.partitions]
    firsts = {place.partition: offset for place, offset in (await admin.earliest_offsets(places, described)).items()}
    groups = await asyncio.to_thread(plan_waiting_groups, topic.id, [run.earlier for run in runs], firsts)
    ends = await admin.latest_offsets(places, described) if groups else {}
    # The ledger alone decides. So a commit also corrects an offset that somebody has reset, which could otherwise give
    # up dead letters in a restore. An offset is only beyond the end if Kafka has lost records.
    for group, reached in groups.items():
        context.fence()
        await admin.alter_group_offsets(group, {place: min(reached[place.partition], ends[place]) for place in places})
    return all(run.is_final_in_ledger and not run.earlier.open for run in runs)
