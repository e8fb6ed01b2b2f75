"""The records that a standby deletes and the offsets that it commits, given the primary's restore points."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import spy_on
from sluice.engine.runtime.errors import UserError
from sluice.engine.standby.offsets import follow_offsets, renew_group_offsets
from sluice.journal import audit
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.waiting_groups import name_waiting_group
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.handover import FinalState
from sluice.plan.standby.record import PrimaryLoss, SavedOffset, VanishedGroup
from sluice.plan.standby.topics import TRUNCATED
from sluice.plan.times import format_ms
from tests.unit.engine.standby.standby_passes import (
    START,
    add_copy,
    archive,
    change_record,
    change_topic,
    identify,
    make_pass_world,
    read_topic,
)

FIRST, SECOND = ("orders", 0), ("orders", 1)
REPARTITION = "shop-by-user-repartition"


class ShiftingMap:
    """An offset map that translates every offset but the ``missing`` ones."""

    def __init__(self):
        self.missing, self.trim = set(), AsyncMock()

    async def translate(self, _admin, wanted, _positions):
        return {place: {at: at - START for at in of - self.missing} for place, of in wanted.items() if of}


@pytest.fixture
async def world():
    world = await make_pass_world()
    world.map = world.step.known.offset_map = ShiftingMap()
    await add_copy(world, partitions=2)
    return world


async def take_point(world, start=START, name="orders", **offsets):
    """The topic's first partition has this start on the primary, and the groups have these offsets in it."""
    place = identify(world, name)
    world.writer.starts[place] = start
    return (await archive(world, groups={group: {place: at} for group, at in offsets.items()})).point


def read_starts(world, name="orders"):
    return [partition.start for partition in world.kafka.topics[name].partitions]


async def test_the_newest_restore_point_decides_the_records_and_the_applied_one_the_groups(world):
    applied = await take_point(world, billing=13, mail=11, **{name_waiting_group("id"): 14})
    await follow_offsets(world.step, await take_point(world, 12, billing=15), applied)
    assert (read_starts(world), read_topic(world).outdated) == ([2, 0], "")
    assert world.offsets == {"billing": {FIRST: 3}, "mail": {FIRST: 2}, name_waiting_group("id"): {FIRST: 4}}
    assert (world.step.known.groups, world.step.known.groups_time) == (2, format_ms(applied.time_ms))


async def test_an_unchanged_restore_point_causes_no_write_until_the_promotion(world):
    point = await take_point(world, 11, billing=13)
    await follow_offsets(world.step, point, point)
    world.asked.clear()
    await follow_offsets(world.step, point, point)
    assert (world.asked["OffsetCommit"], world.asked["DeleteRecords"]) == (0, 0)
    await follow_offsets(world.step, point, point, is_last=True)
    assert world.asked["OffsetCommit"] == 1


async def test_without_an_applied_restore_point_records_are_deleted_and_groups_are_left_alone(world):
    world.kafka.commit("billing", {FIRST: 4})
    await follow_offsets(world.step, await take_point(world, 11, mail=15), None)
    assert (read_starts(world), world.offsets, world.step.known.groups) == ([1, 0], {"billing": {FIRST: 4}}, None)


async def test_without_an_applied_restore_point_only_a_partition_with_a_loss_gets_its_groups(world):
    change_topic(world, losses={1: PrimaryLoss(14, 1, start=START, groups={"books": SavedOffset(13, "time")})})
    world.kafka.commit("billing", {FIRST: 4})
    await follow_offsets(world.step, await take_point(world, mail=15), None)
    assert (world.offsets, world.step.known.groups_time) == ({"billing": {FIRST: 4}, "books": {SECOND: 3}}, None)
    assert world.kafka.groups["books"].commits[SECOND].metadata == "time"


async def test_the_groups_of_workers_and_share_groups_are_not_the_primarys_to_delete(world):
    workers = f"{WORKERS_GROUPS[0]}1"
    for group in (workers, "deleted"):
        world.kafka.commit(group, {FIRST: 1})
    world.kafka.join("queue", ["orders"], type="share")
    point = await take_point(world, billing=START)
    await follow_offsets(world.step, point, point)
    assert world.kafka.groups.keys() == {workers, "queue", "billing"}


async def test_a_group_with_members_is_reported_although_its_offsets_are_right(world):
    point = await take_point(world, billing=13, mail=13)
    await follow_offsets(world.step, point, point)
    world.kafka.join("mail", ["orders"])
    with pytest.raises(UserError, match="group mail "):
        await follow_offsets(world.step, point, point)


async def test_a_partition_without_a_leader_does_not_stop_the_others(world):
    world.kafka.offline.add(FIRST)
    world.step.leaderless = {TopicPartition(*FIRST)}
    world.writer.starts[identify(world, partition=1)] = 13
    await follow_offsets(world.step, await take_point(world, 12), None)
    assert read_starts(world) == [0, 3]


async def test_a_rejected_deletion_is_one_warning_until_it_succeeds(world):
    world.kafka.refuses["DeleteRecords"] = "POLICY_VIOLATION"
    world.writer.starts[identify(world, partition=1)] = 13
    point = await take_point(world, 12)
    await follow_offsets(world.step, point, None)
    assert len(world.step.known.warnings["retention"]) == 1
    world.kafka.refuses.clear()
    await follow_offsets(world.step, point, None)
    assert (world.step.known.warnings["retention"], read_starts(world)) == ([], [2, 3])


@pytest.mark.parametrize("earlier", ["", "another reason"])
async def test_a_copy_that_has_lost_its_first_record_is_marked(world, earlier):
    change_topic(world, outdated=earlier)
    world.kafka.delete_records("orders", 1, 1)
    await follow_offsets(world.step, await take_point(world), None)
    assert read_topic(world).outdated == (earlier or TRUNCATED)


async def test_a_copy_that_has_lost_its_last_record_is_marked(world):
    place = TopicPartition(*SECOND)
    world.step.positions[place] = replace(world.step.positions[place], bookmarks=(7,))
    await follow_offsets(world.step, await take_point(world), None)
    assert read_topic(world).outdated == TRUNCATED


@pytest.mark.parametrize(("missing", "is_outdated"), [(START, False), (11, False), (12, True), (13, True)])
async def test_a_hole_in_the_map_matters_only_at_offsets_that_the_primary_still_has(world, missing, is_outdated):
    await add_copy(world, REPARTITION)
    world.map.missing = {missing}
    point = await take_point(world, 12, REPARTITION, shop=11, billing=13)
    await follow_offsets(world.step, point, point)
    assert (bool(read_topic(world, REPARTITION).outdated), read_topic(world).outdated) == (is_outdated, "")


async def test_the_audit_log_is_neither_trimmed_nor_outdated_by_a_hole_in_the_map(world):
    await add_copy(world, audit.TOPIC)
    world.map.missing = {13}
    point = await take_point(world, 12, audit.TOPIC, export=13)
    await follow_offsets(world.step, point, point)
    assert (read_starts(world, audit.TOPIC), read_topic(world, audit.TOPIC).outdated) == ([0], "")


async def test_the_map_is_trimmed_hourly_below_the_first_needed_offsets_and_not_during_a_promotion(world):
    await add_copy(world, audit.TOPIC)
    point = await take_point(world, 12, billing=14)
    await follow_offsets(world.step, point, point, is_last=True)
    world.map.trim.assert_not_awaited()
    for seconds, trims in ((0, 1), (3599, 1), (1, 2)):
        world.now += timedelta(seconds=seconds)
        await follow_offsets(world.step, point, point)
        assert world.map.trim.await_count == trims
    _, needed, positions = world.map.trim.await_args.args
    assert [needed[place] for place in world.step.record.mapped.values()] == [12, START, 16]
    assert positions.keys() == needed.keys()


@pytest.mark.parametrize(
    ("has_room", "seconds", "is_last", "start"),
    [(True, 3599, False, 1), (True, 3600, False, 3), (False, 0, False, 3), (False, 0, True, 1), (True, 3600, True, 3)],
)
async def test_deleted_input_is_kept_for_an_hour_while_there_is_room(world, has_room, seconds, is_last, start):
    await add_copy(world, REPARTITION)
    applied = await take_point(world, name=REPARTITION, shop=11)
    world.now += timedelta(seconds=seconds)
    world.step.has_room = has_room
    await follow_offsets(world.step, await take_point(world, 14, REPARTITION, shop=13), applied, is_last=is_last)
    assert read_starts(world, REPARTITION) == [start if has_room or is_last else 4]


@pytest.mark.parametrize(("is_last", "start"), [(False, 4), (True, 1)])
async def test_a_transaction_that_hangs_for_an_hour_keeps_input_only_for_a_promotion(world, is_last, start):
    await add_copy(world, REPARTITION)
    point = await take_point(world, 14, REPARTITION, shop=11)
    point = replace(point, held_back={identify(world): point.time_ms - 3_600_001})
    await follow_offsets(world.step, point, None, is_last=is_last)
    assert read_starts(world, REPARTITION) == [start]


async def test_input_that_was_given_up_is_marked_only_by_the_promotion(world):
    await add_copy(world, REPARTITION)
    world.kafka.delete_records(REPARTITION, 0, 2)
    point = await take_point(world, 12, REPARTITION, shop=11)
    for is_last in (False, True):
        await follow_offsets(world.step, point, point, is_last=is_last)
        assert bool(read_topic(world, REPARTITION).outdated) is is_last


async def test_a_closed_primary_has_the_last_word_on_groups_and_needs_no_deleted_input(world):
    await add_copy(world, REPARTITION)
    await take_point(world, mail=12)
    world.kafka.commit("mail", {FIRST: 2})
    await take_point(world)
    point = await take_point(world, 14, REPARTITION, shop=11)
    final = FinalState(9, {"shop": {identify(world, REPARTITION).topic_id: {0: 15}}})
    await follow_offsets(world.step, point, point, final, is_last=True)
    assert (world.offsets, read_starts(world, REPARTITION)) == ({"shop": {(REPARTITION, 0): 5}}, [4])
    assert not world.step.record.vanished_groups


async def test_groups_that_vanish_join_the_known_ones_and_a_promotion_commits_them_all(world):
    known = VanishedGroup(0, 2**60, {identify(world).topic_id: {0: SavedOffset(11, "")}})
    change_record(world, vanished_groups={"earlier": known})
    world.kafka.commit("billing", {FIRST: 3})
    world.kafka.commit("earlier", {FIRST: 1})
    await take_point(world, billing=13)
    point = await take_point(world)
    await follow_offsets(world.step, point, point, is_last=True)
    assert (world.offsets, world.asked["OffsetCommit"]) == ({"billing": {FIRST: 3}, "earlier": {FIRST: 1}}, 2)
    assert world.step.record.vanished_groups.keys() == {"billing", "earlier"}


async def test_a_vanished_group_is_kept_until_the_standby_has_applied_its_return(world):
    saved = VanishedGroup(0, 2**60, {identify(world).topic_id: {0: SavedOffset(11, "")}})
    change_record(world, vanished_groups={"billing": saved})
    applied, newest = await take_point(world), await take_point(world, billing=15)
    await follow_offsets(world.step, newest, applied)
    assert world.offsets == {"billing": {FIRST: 1}}
    await follow_offsets(world.step, newest, newest)
    assert (world.offsets, world.step.record.vanished_groups) == ({"billing": {FIRST: 5}}, {})


async def test_a_group_that_only_the_standby_has_is_deleted_although_the_primary_has_no_groups(world):
    world.kafka.commit("visitor", {FIRST: 1})
    point = await take_point(world)
    await follow_offsets(world.step, point, point)
    assert world.offsets == {}


async def test_renewed_offsets_keep_their_metadata_and_a_group_without_any_gets_no_commit(world):
    await world.step.current.admin.alter_group_offsets(
        "billing", {TopicPartition(*FIRST): 3}, {TopicPartition(*FIRST): "time"}
    )
    world.kafka.join("new", ["orders"])
    world.asked.clear()
    await renew_group_offsets(world.step.current)
    assert (world.asked["OffsetCommit"], world.offsets) == (1, {"billing": {FIRST: 3}})
    assert world.kafka.groups["billing"].commits[FIRST].metadata == "time"


async def test_a_hole_in_the_map_of_a_copy_with_lost_records_is_marked(world):
    change_topic(world, losses={1: PrimaryLoss(14, 1, start=START, groups={"books": SavedOffset(13, "")})})
    world.map.missing = {13}
    await follow_offsets(world.step, await take_point(world), None)
    assert read_topic(world).outdated


async def test_a_group_in_the_audit_log_causes_no_deletion_there(world):
    await add_copy(world, audit.TOPIC)
    point = await take_point(world, 12, audit.TOPIC, export=12)
    await follow_offsets(world.step, point, point)
    assert (read_starts(world, audit.TOPIC), world.offsets) == ([0], {"export": {(audit.TOPIC, 0): 2}})


async def test_the_map_gets_the_positions_of_the_partitions_that_have_one(world):
    del world.step.positions[TopicPartition(*SECOND)]
    translate = spy_on(world.map, "translate")
    await follow_offsets(world.step, await take_point(world), None)
    assert [partition.partition for partition in translate.await_args.args[2]] == [0]
