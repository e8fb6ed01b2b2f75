"""Asks the brokers for the room on their disks, before a restore begins and while its workers write."""

from collections.abc import Mapping
from datetime import timedelta

from sluice.api.reasons import Reason
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.replication_factor import brokers_for_new_topics
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import LogDir, TopicDescription
from sluice.plan.restore.disk_space_check import RoomVerdict, RoomWait, find_room_wait, judge_room
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.targets import count_replicas


async def check_room(current: RestorePass, plan: RestorePlan, existing: Mapping[str, TopicDescription]) -> RoomVerdict:
    """Whether a plan fits. Its topics that are ``existing`` keep their replicas.

    Raises:
        WaitingError: only some brokers answer, as while they restart with larger disks.
    """
    brokers = [broker.id for broker in brokers_for_new_topics(current.cluster, await current.admin.describe_cluster())]
    replicas = {topic.name: count_replicas(topic, len(brokers)) for topic in plan.topics}
    replicas |= {name: topic.replication_factor for name, topic in existing.items()}
    external = current.cluster.spec.external is not None
    disks = await _read_disks(current)
    if disks and (silent := sorted(set(brokers) - {disk.broker for disk in disks})):
        message = (
            f"broker {silent[0]} isn't responding, so Sluice can't check whether the restore fits on the disks. The"
            " restore starts automatically when all brokers have reported their free disk space"
        )
        raise WaitingError(Reason.KAFKA_UNREACHABLE, message)
    return judge_room(plan, replicas, brokers, [disk for disk in disks if disk.broker in brokers], external=external)


async def check_room_left(current: RestorePass, plan: RestorePlan, waited: timedelta) -> RoomWait | None:
    """The reason to stop the workers, which have ``waited`` so long already; None while all disks have room."""
    external = current.cluster.spec.external is not None
    return find_room_wait(plan, await _read_disks(current), waited, external=external)


async def _read_disks(current: RestorePass) -> list[LogDir]:
    try:
        return await current.admin.describe_volumes()
    except KafkaRefusedError:  # many services hide their disks, and the plan warns of that
        return []
