"""Today's code reads, restores and continues what release 0.4.0 has stored."""

import base64
import json
import time
import uuid
from datetime import UTC, datetime

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER
from harness.simulation.archive_builder import read_archived
from harness.simulation.kafka.groups import Commit
from sluice.journal.group_snapshots import parse_valid_snapshot
from sluice.journal.replay_positions import read_positions
from sluice.journal.restore_record import RestoreRecords, RestoreStage
from sluice.journal.rewind_ledger import RewindEntry, RewindState
from sluice.journal.standby_record import StandbyRecords
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.archive.commits import PartitionId
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.new_group_offsets import PositionMove
from sluice.plan.restore.compaction_limits import CompactionLimits
from sluice.plan.standby.handover import LossReport, StrandedOffsets
from sluice.plan.standby.offset_map import MappedPartition, OffsetMapPage, parse_map_record
from sluice.plan.standby.record import PartitionFill
from sluice.worker.assignment import Assignment, Slice
from sluice.worker.restore.options import RestoreOptions
from tests.support.restore_points import take_point
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    lose_everything,
    pass_time,
    read_records,
    read_unconsumed,
    story,
)
from tests.unit.engine.standby.standbys import FOLLOW, promote
from tests.unit.releases.samples import SAMPLES, fill_bucket

ORDERS = SAMPLES["topic_ids"]["orders"]
CUSTOMERS = SAMPLES["topic_ids"]["customers"]
STANDBY_ORDERS = "dT9OpIx3TqarIIPmzhZNug"
STANDBY_ID = "738a84262b"
"""The id that release 0.4.0 derives from the standby's record."""
POINT_MS = 1_772_443_037_400
FIRST = TopicPartition("orders", 0)
SECOND = TopicPartition("orders", 1)
RECORDS = [[b"a 0", b"a 1", b"a 2", b"a 3", b"a 4", b"b 0", b"b 1"], [b"c 0", b"c 1"], [b"d 0", b"d 1"]]


async def load_archive(world):
    world.bucket().versioned = False
    fill_bucket(world.bucket(), "archive")
    await pass_time(world, POINT_MS / 1000 + 600 - time.time())


async def load_record_topic(world, records):
    """Put records into the topic of restores and standbys, and return a client for it."""
    world.kafka.create_topic(RECORD_TOPIC, 1, {"cleanup.policy": "compact"})
    for _, key, value in records:
        world.kafka.produce(RECORD_TOPIC, 0, (key.encode(), base64.b64decode(value)))
    return await world.admin()


def check_archived_state(kafka):
    assert [[value for _, value, _, _ in records] for records in read_records(kafka)] == RECORDS
    table = {key: value for key, value, _, _ in read_records(kafka, "customers")[0]}
    assert table == {b"ann": b"2", b"bob": b"2"}
    # The open transaction has taken the group back from the end of partition 2.
    unread = {("orders", 0): RECORDS[0][2:], ("orders", 1): [], ("orders", 2): RECORDS[2]}
    assert read_unconsumed(kafka, "billing") == unread
    assert read_unconsumed(kafka, "crm") == {("customers", 0): []}


@story
async def test_a_restore_point_has_its_topics_groups_and_held_back_partitions(world):
    await load_archive(world)
    catalog = (await open_bucket(world)).catalog
    point = (await catalog.find_point()).point
    topics = {topic.name: (topic.config, topic.starts, topic.ends) for topic in point.topics}
    assert topics == {
        "customers": ({"cleanup.policy": "compact"}, [0], [5]),
        "orders": ({"min.insync.replicas": "2", "retention.ms": "864000000"}, [5, 0, 0], [17, 2, 2]),
    }
    assert point.groups["billing"] == {PartitionId(ORDERS, 0): 7, PartitionId(ORDERS, 1): 2, PartitionId(ORDERS, 2): 0}
    assert point.time_ms == POINT_MS
    assert list(point.held_back) == [PartitionId(ORDERS, 1)]
    assert point.complete_ms // 1000 == 1_772_443_015
    assert [erased.ends for erased in catalog.amendments.erased] == [{PartitionId(CUSTOMERS, 0): 5}]


@story
async def test_the_archive_is_restored(world):
    await load_archive(world)
    await lose_everything(world)
    result = await advance(world)
    assert result["phase"] == "Completed", result
    check_archived_state(world.kafka)
    assert any("orders-1 ends before an open transaction" in warning for warning in result["warnings"])


@story
async def test_a_standby_follows_the_archive_and_fails_over(world):
    await load_archive(world)
    await lose_everything(world, FOLLOW)
    await advance(world, 3)
    assert world.condition(CLUSTER) == ("True", "Following")
    promote(world, "Failover")
    result = await advance(world, 12)
    assert result["phase"] == "Completed", result
    check_archived_state(world.kafka)


@story
async def test_the_archive_writer_continues_the_archive(world):
    kafka = world.kafka
    kafka.topics["orders"].id = ORDERS
    kafka.topics["orders"].uuid = uuid.UUID(bytes=base64.urlsafe_b64decode(f"{ORDERS}=="))
    kafka.produce("orders", 1, b"undecided", transaction=(transaction := kafka.begin("slow")))
    kafka.produce("orders", 1, b"behind the transaction")
    kafka.produce("orders", 2, b"d 0", b"d 1")
    kafka.abort(transaction)
    await load_archive(world)
    commit = await take_point(world.bucket().open, ADDRESS, kafka.cluster_id, {ORDERS: "orders"}, world.folder)
    assert commit.number > 9
    assert not commit.point.held_back
    repository = await open_bucket(world)
    archived = [[record.value for record in await read_archived(repository, ORDERS, number)] for number in range(3)]
    assert archived == [RECORDS[0], [*RECORDS[1], b"behind the transaction"], RECORDS[2]]


@story
async def test_a_handover_is_read_in_each_stage(world):
    await load_archive(world)
    handovers = [await (await open_bucket(world)).handovers.read(1)]
    for name, text in SAMPLES["later_handovers"].items():
        world.bucket().overwrite(name, base64.b64decode(text))
        handovers.append(await (await open_bucket(world)).handovers.read(1))
    by_stage = {handover.stage: handover for handover in handovers}
    assert list(by_stage) == ["Open", "Requested", "Closing", "Closed", "Promoted"]
    assert by_stage["Open"].standbys == {"after-cluster": "kafka/demo"}
    assert by_stage["Open"].primary.defaults == {"retention.ms": "604800000"}
    assert by_stage["Requested"].request.mode == "Switchover"
    assert by_stage["Closing"].denied == (DENY_WRITE,)
    final = by_stage["Closed"].final
    assert final.groups["billing"] == {ORDERS: {0: 7, 1: 2, 2: 2}}
    assert final.groups["crm"] == {CUSTOMERS: {0: 5}}
    assert by_stage["Promoted"].final == final
    assert by_stage["Promoted"].point_commit == final.commit
    assert by_stage["Promoted"].copied == {ORDERS: {0: 17, 1: 5, 2: 2}, CUSTOMERS: {0: 5}}
    assert by_stage["Promoted"].loss == LossReport(True, (StrandedOffsets("orders", 0, 1, 2),))


@story
async def test_a_standbys_record_has_its_topics_and_their_fills(world):
    admin = await load_record_topic(world, [SAMPLES["standby_record"]])
    record = await StandbyRecords(admin, lambda: None).read()
    assert (record.archive, record.timeline, record.primary_kafka_id) == ("main", 1, "cluster")
    assert (record.topics["orders"].source_id, record.topics["orders"].target_id) == (ORDERS, STANDBY_ORDERS)
    assert record.fills[FIRST] == PartitionFill(5, 17, 5, 0)
    assert record.topics["customers"].is_compacted
    assert record.topics["customers"].erasures == 1


@story
async def test_a_standby_keeps_its_id(world):
    records = StandbyRecords(await load_record_topic(world, [SAMPLES["standby_record"]]), lambda: None)
    await records.write(await records.read())
    assert (await records.read()).id == STANDBY_ID


@pytest.mark.parametrize(("page", "partition", "translations"), [(0, 0, {5: 0, 7: 2, 11: 5, 15: 6}), (1, 2, {1: 1})])
def test_the_offset_map_translates_offsets(page, partition, translations):
    offset, _, value = SAMPLES["offset_map"][page]
    mapped = MappedPartition(STANDBY_ORDERS, partition, 5, 0)
    reader = OffsetMapPage([mapped])
    assert reader.add(parse_map_record(base64.b64decode(value), 0, offset))
    assert {source: reader.ranges[mapped].translate(source) for source in translations} == translations


@story
async def test_the_positions_of_a_standbys_workers_have_their_counts_and_notes(world):
    commits = {(topic, number): Commit(offset, metadata) for topic, number, offset, metadata in SAMPLES["positions"]}
    world.kafka.create_topic("customers", 1)
    world.kafka.commit_offsets("workers", commits)
    position = (await read_positions(await world.admin(), "workers"))[FIRST]
    assert (position.offset, position.counts.records, position.bookmarks, position.note.commit) == (17, 7, (0, 7), 9)


@story
async def test_a_restores_record_has_its_plan_and_its_result(world):
    admin = await load_record_topic(world, SAMPLES["restore_record"])
    record = await RestoreRecords(admin, lambda: None).read()
    assert (record.stage, record.status.phase, record.status.records) == (RestoreStage.ENDED, "Completed", 13)
    assert record.plan.hash == record.status.plan_hash
    assert record.plan.groups["mail"] == {"orders": {0: 11, 1: 0}}
    assert record.plan.held_back_ms // 1000 == 1_772_443_015
    assert [(topic.name, topic.ends) for topic in record.plan.topics] == [("customers", [5]), ("orders", [17, 2, 2])]


def test_workers_read_their_assignment_and_options():
    restore = Assignment.from_json(SAMPLES["restore_workers"]["assignment"])
    assert restore.slices[1] == Slice(topic=1, partition=0, start=5, end=17, shard=0)
    assert restore.bookmarks == ((0, 5), (5, 7, 11), (0, 2), (0,))
    assert restore.archive.commits == (8, 8)
    standby = Assignment.from_json(SAMPLES["standby_workers"]["assignment"])
    assert standby.standby.commits == (5, 5, 5, 5)
    options = RestoreOptions.from_json(SAMPLES["restore_workers"]["options"])
    assert options == RestoreOptions((), {CUSTOMERS: CompactionLimits(None, "2026-03-01")}, 1_500_000)
    options = RestoreOptions.from_json(SAMPLES["standby_workers"]["options"])
    assert options.compacted == {CUSTOMERS: CompactionLimits(None, "1970-01-01")}


def test_a_snapshot_has_its_offsets():
    snapshot = parse_valid_snapshot("billing-20270101t120000z", SAMPLES["snapshot"].encode())
    assert (snapshot.group, snapshot.topic_ids) == ("billing", {"orders": ORDERS})
    assert snapshot.positions == {FIRST: 7, SECOND: 2}
    assert snapshot.active_at == "2027-01-01T11:00:00Z"


def test_a_rewinds_entry_keeps_its_hash_and_its_mark():
    entry = RewindEntry.from_json("shop/again", SAMPLES["rewind"]["entry"])
    assert entry.state is RewindState.COMPLETED
    assert entry.plan.moves == (PositionMove(FIRST, 7, 5), PositionMove(SECOND, None, 0))
    assert entry.plan.planned_at == datetime(2027, 1, 1, 12, tzinfo=UTC)
    assert entry.plan.hash == SAMPLES["rewind"]["plan_hash"]
    assert json.loads(entry.mark) == json.loads(SAMPLES["rewind"]["mark"])
