"""The previous release gets the right results from what today's code stores.

That release still runs in other regions, in workers that outlive an upgrade, and in the operator's old replicas.
"""

import time
from dataclasses import replace

import pytest
from pydantic import TypeAdapter

from sluice.api.standby import PromotionMode
from sluice.engine.standby.workers import build_standby_assignment
from sluice.journal.restore_record import RestoreRecords, RestoreStage, decode_record, encode_record
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.record import (
    ApprovedPromotion,
    PartitionFill,
    PrimaryLoss,
    SavedOffset,
    StandbyRecord,
    StandbyTopic,
    VanishedGroup,
)
from sluice.worker.assignment import KafkaAccess
from tests.support.commit_metadata import commit_of_streams
from tests.support.released_code import restore_in_release, run_in_release
from tests.unit.engine.restore.restores import (
    advance,
    archive_kafka,
    lose_everything,
    read_records,
    read_unconsumed,
    story,
)
from tests.unit.engine.standby.standbys import close_primary, find_topic_id, promote, start_standby
from tests.unit.engine.topic.retention import KEY, make_retention_world, put_topic, reconcile_later
from tests.unit.worker.archiver.repartitioning import REPARTITION, process_and_purge


def copy_objects(world):
    return {name: world.bucket().read(name) for name in world.bucket().objects}


@story
async def test_the_previous_release_restores_an_archive(world):
    world.kafka.commit("billing", {("orders", 0): commit_of_streams(7, 5000)})
    world.bucket().versioned = False
    await archive_kafka(world)
    restored = restore_in_release(copy_objects(world), time.time())
    assert restored["status"]["phase"] == "Completed"
    assert restored["records"] == {"orders": read_records(world.kafka)}
    assert restored["unread"] == {group: read_unconsumed(world.kafka, group) for group in ("billing", "mail")}


@story
async def test_the_previous_release_reads_the_handover_of_a_switchover(world):
    async def read_handover(objects):
        from harness.simulation.bucket import MemoryBucket, make_root_key
        from sluice.archive.repository import ArchiveRepository

        bucket = MemoryBucket(versioned=False)
        for name, data in objects.items():
            bucket.overwrite(name, data)
        repository = await ArchiveRepository.open(bucket.open(), make_root_key())
        handover = await repository.handovers.read(1)
        return handover.stage.value, handover.final.groups["mail"], handover.copied

    world.kafka.commit("mail", {("orders", 0): commit_of_streams(11, 5000)})
    primary = await start_standby(world)
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    await advance(world)
    orders = find_topic_id(primary, "orders")
    expected = ("Promoted", {orders: {0: 11, 1: 0}}, {orders: {0: 17, 1: 2, 2: 0}})
    assert run_in_release(read_handover, copy_objects(world)) == expected


@story
async def test_the_previous_release_restores_a_tail(world):
    world.bucket().versioned = False
    await archive_kafka(world)
    world.kafka.produce("orders", 1, b"open", transaction=world.kafka.begin("flink", timeout_ms=900_000))
    world.kafka.produce("orders", 1, b"behind")
    world.kafka.commit("billing", {("orders", 0): 15})
    await archive_kafka(world)
    restored = restore_in_release(copy_objects(world), time.time())
    assert [value for _, value, _, _ in restored["records"]["orders"][1]] == [b"c 0", b"c 1", b"behind"]
    assert restored["unread"]["billing"]["orders", 0] == read_unconsumed(world.kafka, "billing")["orders", 0]


@story
async def test_the_previous_release_restores_a_repartition_topic_whose_purged_offsets_are_in_empty_chunks(world):
    world.bucket().versioned = False
    world.kafka.create_topic(REPARTITION, 1, {"retention.ms": "-1"})
    for _ in range(3):
        process_and_purge(world.kafka)
        await archive_kafka(world)
    restored = restore_in_release(copy_objects(world), time.time())
    assert restored["status"]["phase"] == "Completed"
    assert restored["unread"]["shop"] == read_unconsumed(world.kafka, "shop")


def make_record_of_a_failover():
    """The record of a standby whose state ends at a restore point."""
    topic = StandbyTopic(
        name="state",
        source_id="a",
        target_id="b",
        replicas=1,
        config={},
        erasures=0,
        is_journal=False,
        fills=(PartitionFill(0, 5, 3, 0),),
        ends_at_point=True,
    )
    request = PromotionRequest(id="plan", mode=PromotionMode.FAILOVER, kafka_id="west", cluster="kafka/demo", time_ms=0)
    record = StandbyRecord(
        archive="main",
        archive_id="id",
        timeline=1,
        primary_kafka_id="east",
        kafka_id="west",
        parallelism=1,
        start_time="",
        approval=None,
        map_topic_id="map",
        topics={"state": topic},
    )
    return replace(record, promotion=ApprovedPromotion(request=request, approval=None, commit=8, last_commit=9))


def test_a_worker_of_the_previous_release_reads_its_assignment_and_its_note():
    def read(assignment, note):
        from sluice.plan.replay.position.restore_stall_reason import RestoreNote
        from sluice.worker.assignment import Assignment

        return list(Assignment.from_json(assignment).standby.commits), tuple(RestoreNote.read(note))[:7]

    record = make_record_of_a_failover()
    assignment = build_standby_assignment(record, "demo", "run", KafkaAccess(()), {"state": 1000}).to_json()
    note = RestoreNote(commit=4, points_commit=9).to_text()
    assert run_in_release(read, assignment, note) == ([3], (0, False, None, 4, None, "", False))


def test_the_previous_release_reads_the_record_of_a_standby():
    def read(stored):
        from pydantic import TypeAdapter

        from sluice.plan.standby.record import StandbyRecord

        record = TypeAdapter(StandbyRecord).validate_json(stored)
        (fill,) = record.fills.values()
        return tuple(fill), record.topics["state"].ends_at_point, record.promotion.last_commit

    record = make_record_of_a_failover()
    saved = SavedOffset(3, "")
    record = record.with_topics(replace(record.topics["state"], losses={0: PrimaryLoss(2, 7, 1000, 0, {"app": saved})}))
    record = replace(record, vanished_groups={"app": VanishedGroup(1000, 2000, {"a": {0: saved}})})
    stored = TypeAdapter(StandbyRecord).dump_json(record).decode()
    assert run_in_release(read, stored) == ((0, 5, 3, 0), True, 9)


async def restore_cluster(world):
    await archive_kafka(world)
    await lose_everything(world)
    await advance(world)


async def fail_over(world):
    await start_standby(world)
    promote(world, "Failover")
    await advance(world)


@pytest.mark.parametrize("recover", [restore_cluster, fail_over])
@story
async def test_the_previous_release_reads_the_complete_record_of_a_restore(world, recover):
    def read(stored):
        from pydantic import TypeAdapter

        from sluice.journal.restore_record import RestoreRecord, decode_record

        return TypeAdapter(RestoreRecord).dump_json(decode_record(stored))

    await recover(world)
    record = await RestoreRecords(await world.admin(), lambda: None).read()
    assert record.stage is RestoreStage.ENDED

    understood = run_in_release(read, encode_record(record))

    assert decode_record(understood) == record


async def test_the_previous_release_takes_the_rules_of_topics_in_the_ledger_for_no_replay():
    async def read_ledger(records, topic_id):
        from harness.simulated_engine.world import World
        from sluice.journal.ledger import Ledger

        ledger = Ledger(World().connect(), lambda: None)
        for key, value in records.items():
            await ledger.put(key, value)
        return [repr(replay) async for replay in ledger.find_replays([topic_id])], await ledger.has_begun()

    world = make_retention_world()
    put_topic(world, until={"groups": ["billing"], "atMost": "14d"})
    await reconcile_later(world)
    records = world.read_ledger()
    assert "trimming:orders" in records
    records["trimming:given-up"] = ""
    assert run_in_release(read_ledger, records, world.status(KEY)["topicId"]) == ([], False)
