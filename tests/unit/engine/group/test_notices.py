"""No group skips or repeats records through Sluice without being told."""

import pytest

from sluice.journal import ledger
from sluice.journal.group_snapshots import TOPIC
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import A, B, commit, fill, lose_offsets, put_group, scan_and_die, scan_later
from tests.unit.engine.group.stopped_groups import READ, put_expired_group, put_stopped_group

ADDED, OTHER = TopicPartition("a", 2), TopicPartition("b", 0)


async def test_a_restored_offset_that_retention_has_passed_is_moved_to_the_first_record(world):
    key = await put_expired_group(world)
    world.kafka.delete_records(*A, 50)
    await world.settle(key)
    assert (world.offsets["g"], world.reasons) == ({A: 50, B: 7}, ["OffsetsRestored", "PositionOutOfRange"])
    assert world.condition(key, "OffsetsKept") == ("False", "PositionOutOfRange")


async def test_an_idle_group_follows_the_start_of_the_log_and_the_loss_is_a_condition_for_a_day(world):
    key = put_group(world, startPosition={"from": "Earliest"}, snapshots=None)
    await world.settle(key)
    for start in (20, 50):
        world.kafka.delete_records(*A, start)
        await scan_later(world, key, minutes=5)
        assert world.offsets["g"] == {A: start, B: 0}
    world.restart()
    await scan_later(world, key, hours=23)
    assert "up to 50 records were deleted" in world.message(key, "OffsetsKept")
    assert world.reasons == ["PositionOutOfRange"]
    await scan_later(world, key, hours=2)
    assert not world.status(key).get("notices")
    assert "OffsetsKept" not in {one["type"] for one in world.status(key)["conditions"]}


@pytest.mark.parametrize("effects", range(2))
async def test_an_operator_that_dies_while_it_moves_a_group_still_reports_the_loss(world, effects):
    key = await put_stopped_group(world)
    await scan_later(world, key, minutes=2)
    world.kafka.delete_records(*A, 50)
    assert await scan_and_die(world, key, effects)
    await scan_later(world, key, seconds=15)
    assert (world.offsets["g"][A], world.condition(key, "OffsetsKept")[0]) == (50, "False")


async def test_the_marker_behind_the_last_consumed_record_is_no_loss(world):
    key = await put_stopped_group(world)
    world.kafka.delete_records(*A, READ[A] + 1)
    await scan_later(world, key, minutes=2)
    assert (world.offsets["g"][A], world.condition(key, "OffsetsKept")[0]) == (7, "True")


@pytest.mark.parametrize("obstacle", ["members", "Client", "Rewind"])
async def test_a_position_that_sluice_must_not_move_is_reported(world, obstacle):
    key = await put_stopped_group(world, startPosition={"from": "Client" if obstacle == "Client" else "Latest"})
    if obstacle == "members":
        world.kafka.join("g", "a")
    if obstacle == "Rewind":
        world.put("ReplayJob", "back", {"mode": "Rewind", "rewind": {"group": "g", "to": {"at": "Earliest"}}})
    world.kafka.delete_records(*A, 50)
    for _ in range(2):
        await scan_later(world, key, minutes=2)
    assert (world.offsets["g"], world.reasons) == (READ, ["PositionOutOfRange"])
    assert world.condition(key, "OffsetsKept") == ("False", "PositionOutOfRange")


@pytest.mark.parametrize("commits_first", [False, True])
async def test_a_partition_that_is_added_under_running_consumers_gets_a_warning(world, commits_first):
    key = await put_stopped_group(world, snapshots=None)
    world.kafka.join("g", "a")
    world.kafka.add_partitions("a", 3)
    fill(world, ADDED, 40)
    if commits_first:
        commit(world, {ADDED: 40})
    for _ in range(2):
        await scan_later(world, key, minutes=2)
    assert world.reasons == ["StartNotSet"]


async def test_a_partition_that_is_added_after_an_interrupted_first_start_is_read_from_its_start(world):
    key = put_group(world, snapshots=None)
    assert await scan_and_die(world, key, 1)
    assert world.offsets["g"] == {A: 100, B: 100}
    world.kafka.add_partitions("a", 3)
    fill(world, ADDED, 40)
    await scan_later(world, key, minutes=2)
    assert (world.offsets["g"][ADDED], world.reasons) == (0, [])


async def test_a_topic_that_comes_back_after_a_snapshot_without_it_is_reported(world):
    key = await put_stopped_group(world, snapshots={"every": "1m"})
    world.kafka.delete_topic("a")
    await scan_later(world, key, minutes=2)
    world.kafka.create_topic("a", 1)
    await scan_later(world, key, minutes=2)
    assert (world.offsets["g"], world.reasons) == ({A: 0}, ["TopicRecreated"])
    assert "created again" in world.status(key)["snapshots"]["lastLoss"]


@pytest.mark.parametrize("hidden", [False, True])
async def test_offsets_in_an_unlisted_topic_are_reported_and_restored_with_the_group(world, hidden):
    world.kafka.create_topic("b")
    key = await put_stopped_group(world)
    commit(world, {OTHER: 3})
    await scan_later(world, key, days=7)
    assert world.reasons == ["TopicsNotListed"]
    lose_offsets(world)
    if hidden:
        world.deny("All", "Topic", "b")
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == (READ if hidden else {**READ, OTHER: 3})
    assert ("in topic b can't be restored" in world.message(key, "OffsetsKept")) is hidden


async def test_failing_snapshots_are_an_event_and_a_restore_from_an_old_one_is_a_loss(world):
    key = await put_stopped_group(world)
    world.deny("Write", "Topic", TOPIC)
    for _ in range(3):
        await scan_later(world, key, days=10)
    lose_offsets(world)
    world.restart()
    await scan_later(world, key, seconds=15)
    assert world.reasons[:2] == ["KafkaRefused", "OffsetsRestored"]
    assert world.condition(key, "OffsetsKept") == ("False", "OffsetsRestored")
    assert "These offsets are 30 days old" in world.message(key, "OffsetsKept")


async def test_dead_letters_that_retention_deletes_are_a_loss_and_no_recovery(world):
    world.kafka.create_topic("b")
    fill(world, OTHER, 5000)
    key = put_group(world, deadLetters={"topic": "b", "maxRecords": 1000})
    await world.settle(key)
    world.restart()
    for start in (3000, 5000):
        world.kafka.delete_records(*OTHER, start)
        await scan_later(world, key, hours=1)
    assert world.condition(key, "DeadLettersWithinLimit") == ("False", "DeadLettersDeleted")
    await scan_later(world, key, days=1)
    assert world.condition(key, "DeadLettersWithinLimit") == ("True", "WithinLimit")
    assert world.status(key)["deadLetters"]["deleted"]["records"] == 5000
    assert world.reasons == ["TooManyDeadLetters", "DeadLettersDeleted"]


@pytest.mark.parametrize("operation", ["All", "Read"])
async def test_dead_letters_are_counted_where_sluice_may_not_read_the_ledger(world, operation):
    world.kafka.create_topic("b")
    world.kafka.produce(ledger.TOPIC, 0, ("key", "value"))
    world.deny(operation, "Topic", ledger.TOPIC)
    fill(world, OTHER, 5)
    key = put_group(world, deadLetters={"topic": "b", "maxRecords": 4}, snapshots=None)
    await world.settle(key)
    assert world.condition(key, "DeadLettersWithinLimit") == ("False", "TooManyDeadLetters")


async def test_a_single_offset_that_expires_without_snapshots_is_restored(world):
    key = await put_stopped_group(world, snapshots=None)
    lose_offsets(world, B)
    await scan_later(world, key, minutes=2)
    assert (world.offsets["g"][B], world.reasons) == (READ[B], ["OffsetsRestored"])
