"""The hourly choice of the topics that are filled again so that the offset map can be trimmed."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.engine.standby import map_size
from sluice.engine.standby.map_size import find_topics_enlarging_map
from sluice.journal import audit
from sluice.kafka.errors import KafkaError
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.standby.handover import PrimaryReport
from sluice.plan.standby.record import PartitionFill, PrimaryLoss
from tests.unit.engine.standby.standby_passes import (
    START,
    add_copy,
    archive,
    change_topic,
    make_pass_world,
    read_topic,
    request_failover,
    set_notes,
)

BOTH = {"orders", "clicks"}


@pytest.fixture
async def world(monkeypatch):
    """The map has three large partitions. Each topic needs the older half of its own, and nothing needs the first."""

    async def find_needing(_admin, shard, starts):
        return [partition for partition in starts if partition.shard == shard]

    monkeypatch.setattr(map_size, "find_needing_older_half", find_needing)
    world = await make_pass_world()
    for partition in world.kafka.create_topic(OFFSET_MAP_TOPIC, 3).partitions:
        partition.extra_bytes = 2**32
    for name, shard in (("orders", 1), ("clicks", 2), (audit.TOPIC, 1)):
        await add_copy(world, name)
        change_topic(world, name, fills=(PartitionFill(START, 16, 1, shard),))
    world.step.handover = replace(world.step.handover, primary=PrimaryReport(is_recently_verified=True))
    return world


async def find(world, seconds=0, age=0, without=()):
    """After so many seconds, the workers have applied a restore point of that age."""
    world.now += timedelta(seconds=seconds - 1)
    newest = await archive(world)
    for name in world.step.record.topics:
        set_notes(world, name, commit=newest.number)
    world.now += timedelta(seconds=age)
    wanted = {topic.name: topic for topic in newest.point.topics if topic.name not in without}
    return await find_topics_enlarging_map(world.step, wanted)


async def test_the_choice_is_remembered_for_an_hour_or_until_the_copy_is_replaced(world):
    assert await find(world) == BOTH
    world.kafka.topics["clicks"].partitions[0].extra_bytes = 2**33
    assert await find(world, 3599) == BOTH
    assert await find(world, 1) == {"orders"}
    change_topic(world, target_id="refilled")
    assert (await find(world, 1), world.step.known.checks.enlarging_map) == (set(), set())


async def test_a_topic_that_has_left_the_archive_is_not_chosen(world):
    assert await find(world, without=["clicks"]) == {"orders"}


async def test_a_partition_that_only_the_standby_has_does_not_stop_the_choice(world):
    world.kafka.add_partitions("orders", 2)
    change_topic(world, fills=(PartitionFill(START, 16, 1, 1),) * 2)
    world.step.positions |= dict.fromkeys(read_topic(world).places, world.step.positions["orders", 0])
    assert await find(world) == BOTH


@pytest.mark.parametrize(("age", "names"), [(119, BOTH), (120, set())])
async def test_a_copy_is_given_up_only_while_recent_records_arrive(world, age, names):
    assert await find(world, age=age) == names


@pytest.mark.parametrize("obstacle", ["promotion", "loss", "fill"])
async def test_a_remembered_choice_waits_while_the_standby_cannot_afford_a_refill(world, obstacle):
    await find(world)
    if obstacle == "promotion":
        request_failover(world)
    elif obstacle == "loss":
        change_topic(world, "clicks", losses={0: PrimaryLoss(14, 1)})
    else:
        world.writer.add_topic("new")
    assert await find(world, 1) == set()


async def test_a_primary_that_has_not_reported_has_verified_nothing(world):
    world.step.handover = replace(world.step.handover, primary=None)
    assert (await find(world), len(world.step.known.warnings["map size"])) == (set(), 1)


async def test_a_failed_measurement_discards_the_choice_and_is_not_repeated_for_an_hour(world):
    await find(world)
    world.kafka.unreachable = True
    with pytest.raises(KafkaError):
        await find(world, 3600)
    assert await find(world, 1) == set()
