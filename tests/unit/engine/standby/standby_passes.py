"""One reconciliation of a standby as ``world.step``, for tests of single steps. ``world.writer`` plays the primary.

No workers run: a test writes the copies and sets the positions. A copy's offsets are `START` below the primary's.
"""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

from harness.simulated_engine.archive_aging import commit
from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.archive_builder import ArchiveBuilder
from sluice.api.standby import PromotionMode
from sluice.engine.restore.step import JOURNAL, RestorePass
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.standby.handover import Handover, PromotionRequest
from sluice.plan.standby.record import ApprovedPromotion, PartitionFill
from tests.unit.engine.standby.standbys import FOLLOW, find_topic_id
from tests.unit.plan.standby.standby_records import make_record, make_topic

START = 10
RECORDS = [(b"key %d" % number, b"value") for number in range(6)]


async def make_pass_world():
    world = World()
    world.merge(CLUSTER, {"spec": {"restoreFrom": FOLLOW, "regions": ["us"]}})
    world.writer = await ArchiveBuilder.create(world.bucket().open())
    world.step = StandbyPass(
        current=RestorePass(
            context=world.context, cluster=world.resource(CLUSTER), admin=await world.admin(), kafka_id="west"
        ),
        known=KnownStandby(record=make_record()),
        archive=world.resource(world.put_archive()),
        repository=world.writer.repository,
        handover=Handover(standbys={"west": "kafka/demo"}),
    )
    world.step.read_positions = AsyncMock()
    return world


async def archive(world, **options):
    """Add a commit, by default with a restore point, a second after the last one."""
    world.now += timedelta(seconds=1)
    added = await commit(world, **options)
    world.step.seen_commit = added.number
    return added


async def add_copy(world, name="orders", partitions=1, config=None, records=RECORDS, **fields):
    """Archive a topic that has the records in each partition, and give the standby a true copy. Returns the commit."""
    source_id = world.writer.add_topic(name, partitions, config=config or {}, start=START)
    world.kafka.create_topic(name, partitions, config or {})
    for number in range(partitions):
        world.writer.append(source_id, number, records)
        for record in records:
            world.kafka.produce(name, number, record)
    added, end = await archive(world), START + len(records)
    ids = {"source_id": source_id, "target_id": find_topic_id(world.kafka, name), "is_journal": name in JOURNAL}
    fills = (PartitionFill(START, end, added.number, 0),) * partitions
    topic = make_topic(name, config=config or {}, fills=fills, **ids | fields)
    world.step.known.record = world.step.record.with_topics(topic)
    world.step.positions |= dict.fromkeys(topic.places, CommittedPosition(offset=end))
    set_notes(world, name, commit=added.number)
    return added


def read_topic(world, name="orders"):
    return world.step.record.topics[name]


def identify(world, name="orders", partition=0):
    return PartitionId(read_topic(world, name).source_id, partition)


def change_record(world, **fields):
    world.step.known.record = replace(world.step.record, **fields)


def change_topic(world, name="orders", **fields):
    world.step.known.record = world.step.record.with_topics(replace(read_topic(world, name), **fields))


def set_notes(world, name="orders", **note):
    positions = world.step.positions
    for place in read_topic(world, name).places:
        positions[place] = replace(positions[place], note=RestoreNote(**note))


def lose_position(world, name="orders"):
    del world.step.positions[TopicPartition(name, 0)]


def request_failover(world, **restore_from):
    promote = {"mode": "Failover", "standbyId": world.step.record.id, "reason": "INC-1"}
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"promote": promote, **restore_from}}})
    world.step.current = replace(world.step.current, cluster=world.resource(CLUSTER))


def approve_failover(world, left_behind=(), **fields):
    request = PromotionRequest(
        id="id", mode=PromotionMode.FAILOVER, kafka_id="west", cluster="kafka/demo", time_ms=0, left_behind=left_behind
    )
    change_record(world, promotion=ApprovedPromotion(request=request, approval=None, **{"commit": 1} | fields))
