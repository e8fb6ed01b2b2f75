"""Topics to which a primary's brokers keep writing during a switchover."""

import pytest

from sluice.plan.standby.handover import HandoverStage
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.archive.handover.primaries import (
    followed_primary,
    read_handover,
    read_message,
    request_switchover,
    run_for,
)
from tests.unit.engine.restore.restores import story


async def keep_writing(world, name, seconds):
    for _ in range(seconds):
        world.kafka.produce(name, 0, b"cpu")
        world.kafka.commit("sampler", {(name, 0): world.kafka.find_partition(name, 0).end})
        await run_for(world, 1)
    return await read_handover(world)


@story
@pytest.mark.parametrize("topics", [{"all": True}, {"names": ["orders"]}], ids=["all", "by name"])
@pytest.mark.parametrize("name", ["strimzi.cruisecontrol.metrics", "_confluent-telemetry-metrics"])
async def test_the_brokers_metrics_neither_block_nor_delay_a_switchover(world, name, topics):
    world.kafka.create_topic(name, 1)
    world.kafka.produce(name, 0, b"cpu")
    async with followed_primary(world, topics=topics):
        others = tuple(each for each in (await read_handover(world)).primary.unarchived if each != name)
        await request_switchover(world, left_behind=others)
        assert (await keep_writing(world, name, 16)).stage is HandoverStage.CLOSED


@story
async def test_an_unknown_topic_delays_the_switchover_and_the_status_names_the_confirmation(world):
    world.kafka.create_topic("own-metrics", 1)
    async with followed_primary(world):
        await request_switchover(world)
        assert (await keep_writing(world, "own-metrics", 16)).stage is HandoverStage.CLOSING
        assert "the last writes to topic own-metrics" in read_message(world)
        assert 'add "topics/<name>" to the standby\'s spec.restoreFrom.allowMissing' in read_message(world)


@story
@pytest.mark.parametrize(("name", "confirmed"), [("own-metrics", ("own-metrics",)), ("_redpanda.audit_log", ())])
async def test_an_exempt_topic_keeps_all_records_from_before_the_closing(world, name, confirmed):
    world.kafka.create_topic(name, 1)
    log = world.kafka.find_partition(name, 0)
    async with followed_primary(world):
        await keep_writing(world, name, 12)
        before = log.end
        await request_switchover(world, left_behind=confirmed)
        closed = await keep_writing(world, name, 22)
        assert closed.stage is HandoverStage.CLOSED
        assert (await keep_writing(world, name, 12)).final == closed.final

        point = (await (await open_bucket(world)).catalog.read_commit(closed.final.commit)).point
        [topic] = [topic for topic in point.topics if topic.name == name]
        assert before <= closed.final.groups["sampler"][topic.topic_id][0] <= topic.ends[0] < log.end
        assert confirmed or name in closed.primary.warnings[0]
