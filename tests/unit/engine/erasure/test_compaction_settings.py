"""An erasure lowers and restores the settings of its own topic only, and only when it knows their values."""

from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import once_at
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.errors import KafkaError
from sluice.plan.erasure.compaction_settings import DIRTY_RATIO, LOWERED, MAX_LAG
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    KEY,
    TOPIC,
    TOPIC_KEY,
    find_tombstones,
    make_filled_world,
    put_erasure,
    read_config,
    read_phase,
    run_round,
    run_to_end,
)

COMPACTING = COMPACTED | {DIRTY_RATIO: "1e-18"}


@pytest.fixture
async def world():
    return await make_filled_world()


async def wait_for_compaction(world):
    world.customers.cleans = False
    await run_to_end(world, key := put_erasure(world), rounds=3)
    assert read_config(world) == COMPACTING
    return key


async def test_settings_that_are_lowered_without_an_erasure_are_not_taken_for_the_topics_own(world):
    world.kafka.set_config(TOPIC, COMPACTING)
    error = await world.try_reconcile(key := put_erasure(world))
    assert (type(error), error.retry_after) == (WaitingError, 5)
    assert (find_tombstones(world), "formerSettings" in world.status(key)) == ([], False)


@pytest.mark.parametrize("setting", [DIRTY_RATIO, MAX_LAG])
async def test_each_setting_is_tried_before_the_first_tombstone(world, setting):
    world.kafka.protected_settings.add(setting)
    await run_to_end(world, key := put_erasure(world))
    assert (read_phase(world, key), find_tombstones(world), read_config(world)) == ("Refused", [], COMPACTED)


async def test_a_trial_that_times_out_neither_refuses_nor_starts_the_erasure(world):
    world.kafka.refuses["IncrementalAlterConfigs"] = "REQUEST_TIMED_OUT"
    assert isinstance(await world.try_reconcile(key := put_erasure(world)), KafkaError)
    assert not {"compaction", "result"} & world.status(key).keys()


async def test_no_tombstone_is_written_if_kafka_rejects_the_settings_after_their_trial(world):
    key = put_erasure(world)

    def protect_after_start():
        if "compaction" in world.status(key):
            world.kafka.protected_settings.add(DIRTY_RATIO)

    world.customers.effect = protect_after_start
    assert isinstance(await world.try_reconcile(key), KafkaError)
    assert find_tombstones(world) == []


async def test_settings_are_written_again_only_if_somebody_has_changed_them(world):
    key = await wait_for_compaction(world)
    world.asked.clear()
    await world.settle(key)
    assert not world.asked["IncrementalAlterConfigs"]
    world.kafka.set_config(TOPIC, COMPACTED)
    await world.settle(key)
    assert read_config(world) == COMPACTING


async def test_the_maximum_lag_is_lowered_while_any_erasure_of_the_topic_closes_a_segment(world):
    first = await wait_for_compaction(world)
    second = put_erasure(world, "second", b"bob@example.com")
    for _ in range(3):
        await world.settle(second)
    await world.settle(first)
    assert read_config(world) == COMPACTING | {MAX_LAG: LOWERED[MAX_LAG]}


async def test_an_erasure_of_another_topic_keeps_no_setting_lowered(world):
    world.kafka.create_topic("orders", 1, COMPACTED)
    world.kafka.produce("orders", 0, (KEY, b"value"))
    await world.settle(other := put_erasure(world, "other", namespace="kafka", topic="orders"))
    await run_to_end(world, key := put_erasure(world))
    assert (read_phase(world, key), read_phase(world, other)) == ("ValuesErased", "Compacting")
    assert read_config(world) == COMPACTED


@pytest.mark.parametrize("is_restored", [False, True])
async def test_another_topic_of_that_name_gets_the_previous_settings_only_if_it_is_the_restored_one(world, is_restored):
    key = await wait_for_compaction(world)
    world.delete(TOPIC_KEY, force=True)
    world.kafka.delete_topic(TOPIC)
    new = world.kafka.create_topic(TOPIC, 1, COMPACTING)
    world.context.restores.read = AsyncMock(
        return_value=RestoredTopics({world.customers.log.id: new.id} if is_restored else {})
    )
    await world.settle(key)
    assert (read_phase(world, key), new.config) == ("NotErased", COMPACTED if is_restored else COMPACTING)


@pytest.mark.parametrize("api", ["Metadata", "DescribeConfigs"])
async def test_a_deleted_erasure_does_not_wait_for_a_topic_that_is_gone(world, api):
    world.delete(key := await wait_for_compaction(world))
    once_at(world.kafka, "before_request", api, lambda: world.kafka.delete_topic(TOPIC))
    await world.settle(key)
    assert not world.exists(key)


async def test_the_topic_object_is_woken_when_its_settings_are_back(world):
    await run_round(world, key := put_erasure(world))
    world.woken.clear()
    await run_to_end(world, key)
    assert (TOPIC_KEY in world.woken, world.status(key).get("formerSettings", [])) == (True, [])
