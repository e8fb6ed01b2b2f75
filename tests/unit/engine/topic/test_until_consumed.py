"""Records that are kept until groups have consumed them."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from harness.simulated_engine.world import KilledError, World, die, hide_disk_sizes, once_at, spy_on
from sluice.api.retention import UntilConsumedBy
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.times import format_time
from sluice.plan.topic.until_consumed import Backlog, DiskUsage, plan_trim, trim_delay_ms
from tests.unit.engine.topic.retention import (
    DAY,
    KEY,
    PLACE,
    STANDARD,
    commit,
    expect_refusal,
    expire_records,
    fill_disk,
    find_start,
    make_retention_world,
    put_replay,
    put_topic,
    read_retention_days,
    reconcile_later,
    set_classes,
    write_records,
)

TYPE = "KeptUntilConsumed"
RULE = {"groups": ["billing"], "atMost": "7d", "whileDiskBelow": "80%"}


@pytest.fixture
async def world() -> World:
    """Four records older than keep, and two younger ones."""
    made = make_retention_world()
    fill_disk(made, 50)
    put_topic(made, until=RULE)
    await reconcile_later(made)
    write_records(made, 9, 9, 8, 8, 1, 0)
    return made


offsets = st.integers(0, 12)


@given(offsets, offsets, st.dictionaries(st.sampled_from("ab"), offsets), st.integers(0, 100))
def test_nothing_young_is_deleted_and_nothing_unconsumed_while_the_disk_has_room(
    start: int, older: int, committed: dict[str, int], percent: int
) -> None:
    start, older = sorted((min(start, 10), min(older, 10)))
    rule = UntilConsumedBy(groups=["a", "b"], at_most="7d", while_disk_below="80%")
    groups = {name: {PLACE: offset} for name, offset in committed.items()}
    backlog = Backlog(
        rule=rule,
        keep="7d",
        ends={PLACE: PartitionEnds(start, 10)},
        older={PLACE: older},
        committed=groups,
        disks={PLACE: DiskUsage(percent, 0)},
    )
    left = plan_trim(backlog).get(PLACE, start)
    consumed = min(offset if (offset := committed.get(name, 0)) <= 10 else 0 for name in "ab")
    assert left == (older if percent >= 80 else max(start, min(older, consumed)))


async def test_kafka_keeps_up_to_the_cap_and_sluice_deletes_what_is_old_and_consumed(world: World) -> None:
    assert (read_retention_days(world), world.kafka.topics["orders"].config["retention.bytes"]) == (14, "-1")
    commit(world, billing=2)
    await reconcile_later(world)
    assert find_start(world) == 2
    assert world.condition(KEY, TYPE) == ("True", "Kept")
    assert "records older than 7d are kept for group billing" in world.message(KEY, TYPE)
    commit(world, billing=6)
    assert (await world.try_reconcile(KEY)) == Outcome(requeue_after=60)
    assert find_start(world) == 4
    assert world.message(KEY, TYPE) == "no record older than 7d is waiting to be consumed by group billing"
    assert world.events == []


async def test_a_group_that_never_committed_needs_everything_and_is_named(world: World) -> None:
    put_topic(world, until=RULE | {"groups": ["billing", "audti"]})
    commit(world, billing=6)
    await reconcile_later(world)
    assert find_start(world) == 0
    assert "group audti has no committed offset in this topic" in world.message(KEY, TYPE)


async def test_a_group_whose_offsets_can_not_be_read_loses_nothing(world: World) -> None:
    commit(world, billing=6)
    world.deny("All", "Group", "billing")
    await reconcile_later(world)
    assert (find_start(world), world.condition(KEY, TYPE)) == (0, ("Unknown", "KafkaRefused"))


async def test_a_partition_without_leader_makes_the_condition_unknown(world: World) -> None:
    world.kafka.offline.add(("orders", 0))
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("Unknown", "KafkaUnreachable")


async def test_a_warning_comes_before_the_cap_and_the_loss_is_told_for_a_day(world: World) -> None:
    commit(world, billing=0)
    await reconcile_later(world, 2)
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("True", "UnconsumedAtRisk")
    assert len(world.find_events("UnconsumedAtRisk")) == 1
    expire_records(world, 2)
    await reconcile_later(world, 3)
    assert world.condition(KEY, TYPE) == ("False", "UnconsumedDeleted")
    commit(world, billing=6)
    world.restart()
    await reconcile_later(world)
    assert "up to 2 unconsumed records were deleted" in world.message(KEY, TYPE)
    assert len(world.find_events("UnconsumedDeleted")) == 1
    await reconcile_later(world, 1)
    assert world.condition(KEY, TYPE) == ("True", "Kept")


async def test_a_loss_is_told_though_the_consumer_has_skipped_it_while_the_operator_was_away(world: World) -> None:
    commit(world, billing=1)
    await reconcile_later(world)
    world.restart()
    expire_records(world, 4)
    commit(world, billing=6)
    await reconcile_later(world, 6.5)
    assert "up to 3 unconsumed records were deleted" in world.message(KEY, TYPE)


async def test_a_full_disk_ends_the_wait_after_a_warning_and_never_before_keep(world: World) -> None:
    commit(world, billing=1)
    fill_disk(world, 76)
    await reconcile_later(world)
    assert (find_start(world), world.condition(KEY, TYPE)) == (1, ("True", "UnconsumedAtRisk"))
    fill_disk(world, 80)
    await reconcile_later(world)
    await reconcile_later(world)
    assert find_start(world) == 4
    [told] = world.find_events("UnconsumedDeleted")
    assert "up to 3 unconsumed records" in told
    assert (
        "the disk of broker 0 was 80% full (whileDiskBelow: 80%), so Sluice stopped waiting for group billing" in told
    )
    assert "up to 3 unconsumed records" in world.message(KEY, TYPE)


async def test_a_disk_that_leaves_no_room_to_wait_is_told_before_any_record_is_due(world: World) -> None:
    commit(world, billing=4)
    fill_disk(world, 85)
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("True", "UnconsumedAtRisk")
    assert "At 80%, Sluice deletes unconsumed records older than 7d" in world.find_events("UnconsumedAtRisk")[0]


async def test_a_replay_keeps_what_it_has_yet_to_copy_and_replays_into_the_topic_know_keep(world: World) -> None:
    commit(world, billing=6)
    put_replay(world, "slow", 1)
    await reconcile_later(world)
    assert find_start(world) == 1
    assert trim_delay_ms(world.kafka.topics["orders"].id, [world.get(KEY)]) == 7 * DAY


async def test_a_loss_is_told_by_the_next_operator_if_this_one_dies_after_the_deletion(world: World) -> None:
    commit(world, billing=1)
    await reconcile_later(world)
    fill_disk(world, 90)
    once_at(world.kafka, "after_write", "DeleteRecords", die)
    with pytest.raises(KilledError):
        await reconcile_later(world)
    world.restart()
    await reconcile_later(world)
    assert "up to 3 unconsumed records" in world.message(KEY, TYPE)


async def test_brokers_that_tell_no_disks_keep_the_records_and_the_condition_says_so(world: World) -> None:
    hide_disk_sizes(world.kafka)
    await reconcile_later(world)
    assert find_start(world) == 0
    assert "whileDiskBelow has no effect" in world.message(KEY, TYPE)


async def test_a_commit_marker_at_the_groups_offset_stays_and_is_no_unconsumed_record(world: World) -> None:
    transaction = world.kafka.begin("shop")
    world.kafka.produce("orders", 0, "last", transaction=transaction)
    world.kafka.commit(transaction)
    commit(world, billing=7)
    fill_disk(world, 90)
    await reconcile_later(world, 8)
    assert find_start(world) == 7
    expire_records(world, 8)
    await reconcile_later(world, 7)
    assert (world.condition(KEY, TYPE)[0], world.find_events("UnconsumedDeleted")) == ("True", [])


async def test_a_hold_stops_the_deletion_from_the_moment_its_object_exists(world: World) -> None:
    commit(world, billing=6)
    fill_disk(world, 99)
    hold = world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "case 4711"})
    await reconcile_later(world)
    assert find_start(world) == 0
    assert "while a RetentionHold lists the topic" in world.message(KEY, TYPE)
    world.delete(hold)
    await reconcile_later(world)
    assert find_start(world) == 4


async def test_nothing_is_deleted_in_a_read_only_cluster(world: World) -> None:
    commit(world, billing=6)
    set_classes(world, STANDARD, readOnly=True)
    await reconcile_later(world)
    assert world.asked["DeleteRecords"] == 0


async def test_a_spec_that_has_changed_unseen_stops_the_deletion(world: World) -> None:
    commit(world, billing=6)
    world.kubernetes.merge(*KEY, {"spec": {"partitions": 1}})
    await world.reconcile(KEY)
    assert find_start(world) == 0


async def test_a_refused_deletion_is_in_the_condition(world: World) -> None:
    commit(world, billing=6)
    world.deny("Delete", "Topic", "orders")
    await reconcile_later(world)
    assert (
        "Sluice can't delete records, so they remain until Kafka's retention expires "
        "(the class's `keep` plus untilConsumedBy.atMost)" in world.message(KEY, TYPE)
    )


async def test_a_topic_with_another_problem_is_still_looked_at(world: World) -> None:
    commit(world, billing=6)
    put_topic(world, until=RULE, partitions=2)
    result = await world.try_reconcile(KEY)
    assert isinstance(result, UserError)
    assert (result.retry_after, find_start(world)) == (60, 4)


async def test_a_group_that_keeps_up_causes_no_write_at_each_look(world: World) -> None:
    commit(world, billing=6)
    await reconcile_later(world)
    writes = len(world.writes)
    write_records(world, 0)
    commit(world, billing=7)
    await reconcile_later(world)
    assert len(world.writes) == writes


@pytest.mark.parametrize(
    ("until", "confirmation", "days"),
    [
        (None, {"retention.ms": str(7 * DAY)}, 7),
        (RULE | {"atMost": "12h"}, {"retention.ms": str(int(7.5 * DAY))}, 7.5),
        (RULE | {"groups": ["audit"]}, {"groups": "audit"}, 14),
        (RULE | {"whileDiskBelow": "40%"}, {"whileDiskBelow": "40%"}, 14),
    ],
)
async def test_to_wait_less_shows_its_effect_and_needs_confirmation(
    world: World, until: dict[str, Any] | None, confirmation: dict[str, str], days: float
) -> None:
    commit(world, billing=0, audit=6)
    await reconcile_later(world)
    put_topic(world, until=until)
    message = await expect_refusal(world)
    [(key, value)] = confirmation.items()
    assert f'set {key}: "{value}" in spec.allowShorterRetention' in message
    assert "This deletes up to 4 records (about 4Ki). Some of them are still needed by group billing" in message
    put_topic(world, until=until, allowShorterRetention=confirmation)
    await reconcile_later(world)
    assert read_retention_days(world) == days
    assert world.status(KEY)["retention"].get("untilConsumedBy") == until
    assert "This deletes up to 4 records" in world.find_events("RetentionShortened")[0]


async def test_a_lowered_class_needs_confirmation_and_shortens_the_cap_with_it(world: World) -> None:
    commit(world, billing=5)
    await reconcile_later(world)
    set_classes(world, STANDARD | {"keep": "1s"})
    message = await expect_refusal(world)
    assert "keep 7d → 1s" in message
    assert "up to 1 record (about 3Ki). No group or replay still needs them" in message
    set_classes(world, STANDARD | {"keep": "1s", "allowShorterKeep": "1s"})
    await reconcile_later(world)
    assert (find_start(world), round(read_retention_days(world))) == (5, 7)


async def test_the_confirmation_of_a_class_does_not_shorten_the_wait_for_a_group(world: World) -> None:
    set_classes(world, STANDARD | {"keep": "3d", "allowShorterKeep": "3d"})
    put_topic(world, until=RULE | {"atMost": "1d"})
    assert f'retention.ms: "{4 * DAY}"' in await expect_refusal(world)


async def test_the_wait_comes_on_top_of_a_keep_that_is_much_longer() -> None:
    world = make_retention_world()
    set_classes(world, {"name": "payments", "keep": "400d", "atLeast": "365d"})
    put_topic(world, "payments", until=RULE | {"atMost": "14d"})
    await reconcile_later(world)
    assert (read_retention_days(world), world.kafka.topics["orders"].config["message.timestamp.before.max.ms"]) == (
        414,
        str(35 * DAY),
    )


async def test_the_confirmation_of_a_class_does_not_end_the_wait_for_a_group(world: World) -> None:
    set_classes(world, STANDARD | {"keep": "3d", "allowShorterKeep": "3d"})
    put_topic(world)
    await expect_refusal(world)


async def test_a_topic_that_kept_more_than_keep_needs_confirmation_though_the_cap_is_as_long() -> None:
    world = make_retention_world()
    put_topic(world, None, config={"retention.ms": str(14 * DAY)})
    await reconcile_later(world)
    write_records(world, 9, 0)
    commit(world, billing=2)
    put_topic(world, until=RULE)
    assert "keep 14d → 7d" in await expect_refusal(world)
    put_topic(world, until=RULE, allowShorterRetention={"keep": "168h"})
    await reconcile_later(world)
    assert find_start(world) == 1


async def test_to_begin_to_wait_needs_no_confirmation_also_if_the_operator_dies_in_between() -> None:
    world = make_retention_world()
    put_topic(world)
    await reconcile_later(world)
    write_records(world, 9, 0)
    put_topic(world, until=RULE)
    world.kafka.topics["orders"].config["retention.ms"] = str(14 * DAY)
    await reconcile_later(world)
    assert world.condition(KEY, TYPE) == ("True", "Kept")


async def test_topics_without_the_field_cost_no_look_at_their_records() -> None:
    world = make_retention_world()
    set_classes(world, STANDARD | {"atLeast": "1d", "atMost": "10d"})
    put_topic(world)
    of_brokers = spy_on(await world.admin(), "describe_broker_configs")
    for _ in range(3):
        assert (await world.try_reconcile(KEY)) == Outcome()
    assert not {"ListOffsets", "Fetch", "OffsetFetch", "DescribeLogDirs"} & world.asked.keys()
    assert of_brokers.await_count == 1
    await reconcile_later(world, 1)
    assert of_brokers.await_count == 2


async def test_trimming_is_in_the_audit_log_once_a_day_and_again_when_it_takes_unconsumed_records(world):
    for offset in (1, 2):
        commit(world, billing=offset)
        await reconcile_later(world)
    fill_disk(world, 80)
    await reconcile_later(world)
    await reconcile_later(world)
    trimmed = [entry for entry in world.read_audit() if entry["fact"] == "RecordsTrimmed"]
    assert [(one["before"], "not consumed" in one["message"]) for one in trimmed] == [
        ({"0": 1}, False),
        ({"0": 4}, True),
    ]


async def test_a_group_that_sluice_has_moved_over_deleted_records_has_not_consumed_them(world: World) -> None:
    commit(world, billing=0)
    await reconcile_later(world)
    expire_records(world, 2)
    commit(world, billing=2)
    notice = {"reason": "PositionOutOfRange", "at": format_time(world.context.clock()), "message": "", "loss": True}
    key = world.put("ConsumerGroup", "billing", {"topics": ["orders"]})
    world.merge(key, {"status": {"notices": [notice | {"records": 2}]}})
    await reconcile_later(world)
    assert "up to 2 unconsumed records were deleted" in world.message(KEY, TYPE)
