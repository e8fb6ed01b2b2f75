"""A topic that keeps its first record is filled again when the offset map has outgrown it, but only if that is safe."""

import random
from datetime import timedelta
from unittest.mock import patch

import pytest

from sluice.engine.cluster import external
from sluice.engine.restore.step import RestoreReadiness
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby import map_size
from sluice.plan.standby.record import PartitionFill, StandbyTopic
from sluice.plan.times import format_time
from tests.unit.engine.restore.restores import advance, pass_time, restart_operator, story
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    change_handover,
    check_copy,
    follow,
    make_report,
    promote,
    start_standby,
)

COMPACTED = {"cleanup.policy": "compact"}


@pytest.fixture
def any_map_is_large(monkeypatch):
    monkeypatch.setattr(map_size, "_LARGE_BYTES", 0)


async def grow_map(world, config=COMPACTED, price=b"1"):
    """Only the topic ``prices`` needs the map's first entries, and the next hourly check is due."""
    world.kafka.create_topic("prices", 1, config)
    world.kafka.produce("prices", 0, (b"tea", price), (b"rice", price))
    primary = await start_standby(world, FOLLOW | {"parallelism": 1})
    await change_handover(world, primary=make_report(is_recently_verified=True))
    for _ in range(4):  # each run of the workers starts a page of the map
        primary.produce("orders", 0, b"a", b"b")
        for number, log in enumerate(primary.topics["orders"].partitions):
            primary.delete_records("orders", number, log.end if number else log.end - 2)
        await follow(world)
    await pass_time(world, 3600)
    return primary


def count_map_records(world):
    return len(world.kafka.topics[OFFSET_MAP_TOPIC].partitions[0].records())


@pytest.mark.usefixtures("any_map_is_large")
@pytest.mark.parametrize("config", [COMPACTED, {"retention.ms": "-1"}])
@story
async def test_a_small_topic_is_filled_again_and_old_offsets_are_still_translated(world, config):
    primary = await grow_map(world, config)
    assert count_map_records(world) == 5
    await follow(world)
    await follow(world)
    (event,) = world.find_events("Following")
    assert event.startswith("the standby fills topic prices again, because it prevents trimming the offset map")
    primary.commit("late", {("prices", 0): 1, ("orders", 0): primary.topics["orders"].partitions[0].end - 1})
    await restart_operator(world)
    await follow(world)
    check_copy(world)
    assert count_map_records(world) == 2


@story
async def test_a_small_map_causes_no_refill(world):
    await grow_map(world)
    await follow(world)
    assert not world.deleted_topics


@pytest.mark.usefixtures("any_map_is_large")
@story
async def test_a_topic_that_is_larger_than_the_map_is_kept(world):
    await grow_map(world, price=random.Random(1).randbytes(10_000))  # noqa: S311 - it only has to be incompressible
    await follow(world)
    assert not world.deleted_topics


@pytest.mark.usefixtures("any_map_is_large")
@story
async def test_the_refill_waits_while_the_primary_is_silent(world):
    await grow_map(world)
    await advance(world, 2)
    assert not world.deleted_topics
    await follow(world)
    assert world.deleted_topics == ["prices"]


@pytest.mark.usefixtures("any_map_is_large")
@story
async def test_a_true_copy_is_kept_with_a_warning_until_the_archive_has_been_verified(world):
    await grow_map(world)
    await change_handover(world, primary=make_report())
    assert "until Sluice fills topic prices again" in str((await follow(world))["warnings"])
    assert not world.deleted_topics
    await change_handover(world, primary=make_report(is_recently_verified=True))
    assert "offset map" not in str((await follow(world)).get("warnings"))
    assert world.deleted_topics == ["prices"]


@pytest.mark.usefixtures("any_map_is_large")
@story
async def test_a_true_copy_is_kept_while_the_standbys_brokers_could_not_take_the_refill(world):
    await grow_map(world)
    with patch.object(external, "RestoreReadiness", return_value=RestoreReadiness(can_copy=False)):
        await follow(world)
    assert not world.deleted_topics
    await follow(world)
    assert world.deleted_topics == ["prices"]


@pytest.mark.parametrize(
    ("status", "hours", "expected"), [("True", 23, True), ("True", 25, False), ("False", 1, False)]
)
@story
async def test_only_a_successful_verification_of_the_last_day_counts(world, status, hours, expected):
    await start_standby(world)
    (key,), time = world.find_keys("Archive"), format_time(world.now)
    assert not map_size.is_recently_verified(world.resource(key), world.now)
    verified = {"type": "Verified", "status": status, "reason": "Verified", "lastTransitionTime": time}
    world.merge(
        key, {"status": {"verification": {"startTime": time, "completionTime": time}, "conditions": [verified]}}
    )
    assert map_size.is_recently_verified(world.resource(key), world.now + timedelta(hours=hours)) is expected


@pytest.mark.usefixtures("any_map_is_large")
@story
async def test_a_requested_switchover_prevents_the_refill(world):
    await grow_map(world)
    promote(world)
    await follow(world)
    assert not world.deleted_topics


@pytest.mark.parametrize(
    ("config", "sizes", "expected"),
    [
        ({}, [40, 40], True),
        ({}, [40, 70], False),
        ({}, [40], False),
        ({"remote.storage.enable": "true"}, [1, 1], False),
    ],
)
def test_only_a_topic_whose_whole_size_is_known_and_small_is_worth_a_refill(config, sizes, expected):
    topic = StandbyTopic(
        name="prices",
        source_id="a",
        target_id="b",
        replicas=1,
        config=config,
        erasures=0,
        is_journal=False,
        fills=(PartitionFill(0, 9, 1, 0),) * 2,
    )
    known = {TopicPartition("prices", number): size for number, size in enumerate(sizes)}
    assert map_size.is_worth_refilling([topic], known, 100) is expected
