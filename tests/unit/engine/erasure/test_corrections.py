"""A certificate's date and copies stay true, or the audit log gets a correction."""

from copy import deepcopy
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER
from tests.unit.engine.erasure.erasures import TOPIC, list_certificates, make_filled_world, put_erasure, read_phase

DAY = 86_400_000
FIRST = "2026-11-25T02:06:00Z"
GROUP = {"topics": [TOPIC], "deadLetters": {"topic": "customers-dlq"}}
DELETED = {
    "topicName": TOPIC,
    "deletedAt": "2026-11-24T00:00:00Z",
    "former": {"namespace": "ns", "name": TOPIC, "spec": {}},
}


@pytest.fixture
async def world():
    config = {"retention.ms": str(DAY), "segment.ms": "3600000"}
    return await make_filled_world(config, deletionPolicy="Delete", deletionWindow="30d")


async def read_settled_dates(world, key):
    for _ in range(3):
        await world.settle(key)
    return [one["result"].get("goneBy") for one in list_certificates(world)]


async def test_a_window_withdraws_the_date_and_its_end_gives_a_new_one(world):
    key = put_erasure(world)
    assert await read_settled_dates(world, key) == [FIRST]
    assert "deletion window would keep the key for another 30d" in world.message(key)
    world.woken.clear()
    window = world.put(
        "DeletedTopic",
        "gone",
        DELETED | {"topicId": world.customers.log.id, "window": "30d"},
        namespace=CLUSTER.namespace,
    )
    assert key in world.woken
    world.kafka.set_config(TOPIC, {"retention.ms": "-1"})
    assert await read_settled_dates(world, key) == [FIRST, None]
    assert (read_phase(world, key), world.condition(key, "Stalled")[0]) == ("Expiring", "True")
    assert "DeletedTopic kafka/gone keeps the topic for its deletion window" in world.message(key)
    world.now += timedelta(days=3)
    world.delete(window)
    world.kafka.set_config(TOPIC, {"retention.ms": str(DAY)})
    assert await read_settled_dates(world, key) == [FIRST, None, "2026-11-27T00:06:00Z"]


@pytest.mark.parametrize(
    ("change", "later"),
    [
        ({"retention.ms": str(3 * DAY)}, ["2026-11-27T02:06:00Z"]),
        ({"retention.ms": str(3 * DAY), "segment.ms": "60000"}, ["2026-11-27T02:06:00Z"]),
        ({"segment.ms": str(DAY)}, ["2026-11-26T01:06:00Z"]),
        ({"cleanup.policy": ""}, [None]),
        ({"retention.ms": "3600000"}, []),
    ],
)
async def test_the_date_follows_settings_that_keep_more(world, change, later):
    key = put_erasure(world)
    await world.settle(key)
    world.now += timedelta(hours=1)
    world.kafka.set_config(TOPIC, change)
    assert await read_settled_dates(world, key) == [FIRST, *later]


@pytest.mark.parametrize("restarts", [True, False])
async def test_a_result_that_a_backup_brings_back_is_certified_again_if_a_later_date_is_wrong_now(world, restarts):
    key = put_erasure(world)
    await world.settle(key)
    world.kafka.set_config(TOPIC, {"retention.ms": "-1"})
    assert await read_settled_dates(world, key) == [FIRST, None]
    backup = deepcopy(world.status(key))
    world.now += timedelta(hours=1)
    world.kafka.set_config(TOPIC, {"retention.ms": str(DAY)})
    _, _, date = await read_settled_dates(world, key)
    assert date is not None
    world.now += timedelta(hours=1)
    world.kafka.set_config(TOPIC, {"retention.ms": "-1"})
    world.store({**world.get(key), "status": backup})
    if restarts:
        world.restart()
    assert await read_settled_dates(world, key) == [FIRST, None, date, None]


async def test_a_topic_that_was_retained_with_its_minimum_retention_gets_a_date(world):
    minimum = {"class": "payments", "atLeast": "1h", "keep": "1d", "leftAt": "2026-11-24T00:00:00Z"}
    world.put(
        "DeletedTopic",
        "kept",
        DELETED | {"topicId": world.customers.log.id, "floors": [minimum]},
        namespace=CLUSTER.namespace,
    )
    key = put_erasure(world, namespace=CLUSTER.namespace)
    assert await read_settled_dates(world, key) == [FIRST]
    assert "had retention class payments" in world.message(key)


async def test_dead_letter_topics_of_groups_are_copies_also_if_they_come_later_or_the_group_goes(world):
    group = world.put("ConsumerGroup", "billing", GROUP)
    key = put_erasure(world)
    await world.settle(key)
    world.delete(group)
    world.put("ConsumerGroup", "mail", GROUP | {"deadLetters": {"topic": "mail-dlq"}})
    await read_settled_dates(world, key)
    listed = [sorted(copy["where"] for copy in one["copies"]) for one in list_certificates(world)]
    assert listed == [["topic customers-dlq"], ["topic customers-dlq", "topic mail-dlq"]]


async def test_all_expiring_erasures_share_one_reading_of_the_audit_log(world, monkeypatch):
    keys = [put_erasure(world, f"request-{number}") for number in range(3)]
    for key in keys:
        await read_settled_dates(world, key)
    world.restart()
    read, readings = world.context.audit.read, []
    monkeypatch.setattr(world.context.audit, "read", lambda *arguments: readings.append(1) or read(*arguments))
    for days in (3, 4):
        world.now += timedelta(hours=1)
        world.kafka.set_config(TOPIC, {"retention.ms": str(days * DAY)})
        for key in keys:
            await read_settled_dates(world, key)
    assert (len(list_certificates(world)), len(readings)) == (9, 1)
