"""A certificate's date and copies stay true, or the audit log gets a correction."""

from __future__ import annotations

from datetime import timedelta

import pytest

from tests.unit.engine.erasure.fakes import TOPIC, Scene
from tests.unit.engine.kafka_fakes import CLUSTER

DAY = 86_400_000
FIRST = "2026-11-25T02:06:00Z"
GROUP = {"topics": [TOPIC], "deadLetters": {"topic": "customers-dlq"}}
DELETED = {
    "topicName": TOPIC,
    "topicId": "id-1",
    "deletedAt": "2026-11-24T00:00:00Z",
    "former": {"namespace": "ns", "name": TOPIC, "spec": {}},
}


@pytest.fixture
async def scene(monkeypatch):
    config = {"retention.ms": str(DAY), "segment.ms": "3600000"}
    return await Scene(monkeypatch, config, deletionPolicy="Delete", deletionWindow="30d").filled()


async def dates_after_looks(scene, key):
    for _ in range(3):
        await scene.settle(key)
    return [one["result"].get("goneBy") for one in scene.certificates()]


async def test_a_window_withdraws_the_date_and_its_end_gives_a_new_one(scene):
    key = scene.erase()
    assert await dates_after_looks(scene, key) == [FIRST]
    assert "deletion window would keep the key for 30d more" in scene.message(key)
    scene.woken.clear()
    window = scene.put("DeletedTopic", "gone", DELETED | {"window": "30d"}, namespace=CLUSTER.namespace)
    assert key in scene.woken
    scene.kafka.configs[TOPIC]["retention.ms"] = "-1"
    assert await dates_after_looks(scene, key) == [FIRST, None]
    assert (scene.phase(key), scene.condition(key, "Stalled")[0]) == ("Expiring", "True")
    assert "DeletedTopic kafka/gone keeps the topic for its deletion window" in scene.message(key)
    scene.now += timedelta(days=3)
    scene.delete(window)
    scene.kafka.configs[TOPIC]["retention.ms"] = str(DAY)
    assert await dates_after_looks(scene, key) == [FIRST, None, "2026-11-27T00:06:00Z"]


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
async def test_the_date_follows_settings_that_keep_more(scene, change, later):
    key = scene.erase()
    await scene.settle(key)
    scene.now += timedelta(hours=1)
    scene.kafka.configs[TOPIC] |= change
    assert await dates_after_looks(scene, key) == [FIRST, *later]


async def test_a_topic_that_was_retained_with_its_floor_gets_a_date(scene):
    floor = {"class": "payments", "atLeast": "1h", "keep": "1d", "leftAt": "2026-11-24T00:00:00Z"}
    scene.put("DeletedTopic", "kept", DELETED | {"floors": [floor]}, namespace=CLUSTER.namespace)
    key = scene.erase(namespace=CLUSTER.namespace)
    assert await dates_after_looks(scene, key) == [FIRST]
    assert "had retention class payments" in scene.message(key)


async def test_dead_letter_topics_of_groups_are_copies_also_if_they_come_later_or_the_group_goes(scene):
    group = scene.put("ConsumerGroup", "billing", GROUP)
    key = scene.erase()
    await scene.settle(key)
    scene.delete(group)
    scene.put("ConsumerGroup", "mail", GROUP | {"deadLetters": {"topic": "mail-dlq"}})
    await dates_after_looks(scene, key)
    listed = [sorted(copy["where"] for copy in one["copies"]) for one in scene.certificates()]
    assert listed == [["topic customers-dlq"], ["topic customers-dlq", "topic mail-dlq"]]
